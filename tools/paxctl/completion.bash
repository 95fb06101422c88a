# SPDX-License-Identifier: Apache-2.0
#
# Completes paxctl in bash. Commands and options come from paxctl's help, so this file need not change with them. Locks,
# names and hosts come from the agent. Keys may contain anything, so the shell never expands one.

# Prints the last column of `paxctl ls` below the heading KEY or NAME, except escaped keys, which cannot be typed.
_paxctl_keys() { # KEY|NAME OPTION…
	paxctl "${@:2}" ls "${everywhere[@]}" 2>/dev/null | awk -v wanted="$1" -v with_spaces=${#everywhere[@]} '
		with_spaces { sub(/^[^ ]+ +/, "") }
		$1 == "HOST" && $2 == "PID" { kind = $NF; next }
		/^  / || /\\/ || kind != wanted { next }
		sub(/^(\([^)]*\)|[^ ]+) +[^ ]+ +[0-9]+  /, "") && (kind == "KEY" || sub(/^[^ ]+ +/, ""))'
}

_paxctl_hosts() {
	paxctl "$@" status --all 2>/dev/null | awk 'table { print $1 } $1 == "HOST" { table = 1 }'
}

# Users' spaces are offered as user-UID. Looking up names may be slow, so user-NAME needs a first letter.
_paxctl_spaces() {
	if [[ ${current#--space=} == user-[!0-9]* ]]; then
		paxctl "$@" spaces 2>/dev/null | sed -nE 's/^[ *] user-[0-9]+ +user ([^ ]+) .*/user-\1/p'
	else
		echo user
		paxctl "$@" spaces --numeric 2>/dev/null | sed -nE '1d; s/^[ *] ([^ ]+) .*/\1/p'
	fi
}

# Prints the candidates for a command's argument, whose kind it takes from the command's usage line.
_paxctl_arguments() { # COMMAND OPTION…
	case $(paxctl "$1" --help 2>/dev/null | head -n 1) in
	*' NAME'* | *' ADDRESS'*) _paxctl_keys NAME "${@:2}" ;;
	*' KEY'*)
		_paxctl_keys KEY "${@:2}"
		[[ $1 != why ]] || _paxctl_keys NAME "${@:2}"
		;;
	*' FILE'* | *' LIST'*) compgen -f -- "$current" ;;
	*' DIR'*) compgen -d -- "$current" ;;
	*'[remove SPACE'*)
		case $previous in
		remove | resize) _paxctl_spaces "${@:2}" | grep -vxE 'default|user' ;;
		spaces) printf '%s\n' remove resize ;;
		esac
		;;
	*'[move HOST]'*)
		echo move
		_paxctl_hosts "${@:2}"
		;;
	esac
}

# Completes the words after `--` as a separate command line.
_paxctl_command_line() { # its first word, counted in COMP_WORDS
	if declare -F _command_offset >/dev/null; then
		_command_offset "$1"
	elif ((COMP_CWORD == $1)); then
		mapfile -t COMPREPLY < <(compgen -c -- "$2")
	else
		mapfile -t COMPREPLY < <(compgen -f -- "$2")
	fi
}

_paxctl() {
	local line=${COMP_LINE:0:COMP_POINT} command='' before='' previous='' option='' current word i
	local -a words agent=() everywhere=()

	for ((i = 1; i < COMP_CWORD; i++)); do
		if [[ ${COMP_WORDS[i]} == -- ]]; then
			_paxctl_command_line $((i + 1)) "$2"
			return
		fi
	done
	# The line is split again, because COMP_WORDS also splits at `=` and `:`.
	read -ra words <<<"$line"
	[[ $line != *[[:space:]] ]] || words+=('')
	current=${words[${#words[@]} - 1]}
	for word in "${words[@]:1:${#words[@]}-2}"; do
		case $before$word in
		--socket=* | --cluster=* | --space=*) agent+=("$before$word") ;;
		-A | --all-spaces) everywhere=(--all-spaces) ;;
		--job=*) ;; # ignored: starting a Slurm step for each Tab would take too long
		--host=*) ;;
		--socket | --cluster | --space | --job | --host)
			before=$word=
			continue
			;;
		-*) ;;
		*) command=${command:-$word} previous=$word ;;
		esac
		before=''
	done
	# The value of an option is a word of its own, or follows `=`.
	[[ $before || $current != --*=* ]] || option=${current%%=*}=

	COMPREPLY=()
	while IFS= read -r word; do
		[[ $word == "$current"* ]] || continue
		[[ $word == *= ]] && compopt -o nospace 2>/dev/null
		[[ $word == -* ]] || word=$(printf %q "$word")
		# Bash replaces only the text after the last `:` or `=`, so the part before it is removed.
		COMPREPLY+=("${word#"${current%"${current##*[:=]}"}"}")
	done < <(
		case $before$current in
		--host=*) _paxctl_hosts "${agent[@]}" | sed "s/^/$option/" ;;
		--space=*) _paxctl_spaces "${agent[@]}" | sed "s/^/$option/" ;;
		--socket=*) compgen -f -- "${current#"$option"}" | sed "s/^/$option/" ;;
		--cluster=* | --job=*) ;;
		-*) paxctl help "${command:-all}" 2>/dev/null | sed -nE 's/^ +(-., )*(--[a-z-]+=?).*/\2/p' ;;
		*)
			if [[ $command ]]; then
				_paxctl_arguments "$command" "${agent[@]}"
			else
				paxctl help all | sed -nE 's/^  ([a-z]+) .*/\1/p'
			fi
			;;
		esac
	)
}

complete -F _paxctl paxctl
