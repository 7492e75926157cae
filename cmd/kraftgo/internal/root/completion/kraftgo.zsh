#compdef kraftgo
# kraftgo completion for zsh: source <(kraftgo completion zsh)
_kraftgo() {
  local -a found
  found=("${(@f)$("${words[1]}" __complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)}")
  found=(${found:#})
  if (( $#found )); then compadd -- $found; else _files; fi
}
# zsh runs this file as the function _kraftgo if it has found it in a folder of completions.
if [[ $funcstack[1] == _kraftgo ]]; then _kraftgo "$@"; else compdef _kraftgo kraftgo; fi
