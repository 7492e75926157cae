# kraftgo completion for bash: source <(kraftgo completion bash)
_kraftgo() {
  local line=${COMP_LINE:0:COMP_POINT} words=() found IFS=$' \t\n'
  read -a words <<< "$line"
  [[ $line == *[^\\][[:space:]] ]] && words+=("")
  COMPREPLY=()
  # Clients choose the names of groups, and bash inserts a completion as it is.
  while IFS= read -r found; do
    printf -v found %q "$found"
    COMPREPLY+=("$found")
  done < <("${words[0]}" __complete -- "${words[@]:1}" 2>/dev/null)
}
complete -o default -F _kraftgo kraftgo
