# Completion in bash for corral, corrald, corral-load and corral-sim. It reads their --help, so it knows the commands
# and options of the installed version. It never connects to a node.
# shellcheck shell=bash

# _corral_options PROGRAM [COMMAND]: prints the options that the help names.
_corral_options()
{
    "$@" --help 2>/dev/null | grep -E '^( |usage)' | grep -oE '(^|[[ ])--[a-z][a-z0-9-]+' | tr -d ' ['
}

# corral's options come first, and then a command with its own words.
_corral_tool_words()
{
    local program=$1 word=$2 at=1 commands

    while ((at < COMP_CWORD)) && [[ ${COMP_WORDS[at]} == -* ]]; do
        [[ ${COMP_WORDS[at]} == --tls || ${COMP_WORDS[at]} == --insecure ]] || at=$((at + 1))
        [[ ${COMP_WORDS[at]} != = ]] || at=$((at + 1))
        at=$((at + 1))
    done
    commands=$("$program" --help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p')
    if ((at > COMP_CWORD)); then
        return # the value of an option
    elif ((at == COMP_CWORD)) && [[ $word == -* ]]; then
        "$program" --help 2>/dev/null | sed -n '/^The long forms/,$p' | grep -oE -e '--[a-z]+'
    elif ((at == COMP_CWORD)); then
        echo "$commands"
    elif ! grep -qxF -e "${COMP_WORDS[at]}" <<<"$commands"; then
        return
    elif [[ $word == -* ]]; then
        _corral_options "$program" "${COMP_WORDS[at]}"
        [[ ${COMP_WORDS[at]} != up ]] || _corral_options "${program}d"
    elif [[ ${COMP_WORDS[at]} == config ]] && ((COMP_CWORD == at + 1)); then
        echo get set
    elif [[ ${COMP_WORDS[at]} == config ]] && ((COMP_CWORD == at + 2)); then
        "${program}d" --help 2>/dev/null | sed -n 's/^  --\([a-z0-9-]*\) (.*/\1/p'
    fi
}

_corral()
{
    local program=$1 word=$2 words=

    if [[ ${program##*/} == corral ]]; then
        words=$(_corral_tool_words "$program" "$word")
    elif [[ ${program##*/} == corral-load && ${COMP_WORDS[1]} == herd && $word == -* ]]; then
        words=$(_corral_options "$program" herd)
    elif [[ $word == -* ]]; then
        words=$(_corral_options "$program")
    elif [[ ${program##*/} == corral-load ]] && ((COMP_CWORD == 1)); then
        words='herd replay'
    fi
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word" | sort -u)
}

# Without a match, bash completes the names of files.
complete -o default -F _corral corral corrald corral-load corral-sim
