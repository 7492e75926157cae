# kraftgo completion for fish: kraftgo completion fish | source
function __kraftgo_complete
  set -l words (commandline -opc) (commandline -ct)
  command $words[1] __complete -- $words[2..-1] 2>/dev/null
end
complete -c kraftgo -f -a '(__kraftgo_complete)'
