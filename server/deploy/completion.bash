# Completion in bash for corral, corrald, corral-load and corral-sim. It asks the programs, so it knows the commands
# and options of the installed version. It never connects to a node.
# shellcheck shell=bash

# _corral_options PROGRAM [COMMAND]: prints the options that the help names.
_corral_options()
{
    "$@" --help 2>/dev/null | grep -E '^( |usage)' | grep -oE '(^|[[ ])--[a-z][a-z0-9-]+' | tr -d ' ['
}

# Bash splits words at "=" and ":". This joins addresses again, and turns --name=value into two words.
_corral_tool_words()
{
    local program=$1 word=$2 part last='' before=()

    for part in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        if [[ -n $last && ($part == [:@] || $last == [:@]) ]]; then
            before[-1]+=$part
        elif [[ $part != = ]]; then
            before+=("$part")
        fi
        last=$part
    done
    "$program" help --complete "${before[@]}" "$word" 2>/dev/null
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
