# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The command source, and the programs in bin.

# Sets _mn_kind to how source.sh reads a file, or to "answered" if it need not.
_mn_before_source() {
    _mn_kind=other
    case /${1-} in
    /activate)
        _mn_tool=conda _mn_kind=answered
        shift
        if _mn_activate "${1:-base}"; then return; fi
        if _mn_find_real activate && ! $_mn_is_program; then
            eval '_mn_words[0]=$_mn_real'
            _mn_kind=activation
        else
            _mn_substitute "${1:-base}"
        fi
        ;;
    /deactivate) _mn_kind=answered ;;
    */bin/activate) _mn_before_activate "$@" ;;
    */.bashrc | */.bash_profile | */.profile | */bashrc | */bash.bashrc | */etc/profile | */profile.d/* | */init/bash | */init/sh)
        if [ -f "$1" ]; then _mn_kind=startup; else _mn_kind=answered; fi
        ;;
    esac
}

_mn_before_activate() {
    _mn_clean "$1/../.."
    _mn_target=${2:-$_mn_path} _mn_kind=answered
    if _mn_activate "$_mn_target"; then return; fi
    if [ -f "$1" ]; then
        _mn_kind=activation
        return
    fi
    [ $# -gt 1 ] || case $_mn_target in *conda | *conda[0-9] | *forge | *forge[0-9]) _mn_target=base ;; esac
    _mn_activate "$_mn_target" || _mn_substitute "$_mn_target"
}

# Runs a command for a shell that has not read this file.
_mn_as_program() {
    _mn_is_program=true _mn_command=$1
    shift
    case $_mn_command in
    conda | mamba | micromamba) _mn_conda "$_mn_command" "$@" ;;
    module | ml) "_mn_$_mn_command" "$@" ;;
    uv) _mn_is_program=false && _mn_uv "$@" ;;
    poetry | pdm | pixi) _mn_is_program=false && _mn_project_tool "$_mn_command" "$@" ;;
    activate | workon) _mn_tool=conda && _mn_conda_activate "$@" ;;
    source)
        _mn_before_source "$@"
        case $_mn_kind in
        activation) _mn_stop "only bash has the command source; start the script with the line #!/bin/bash" ;;
        other) _mn_say "only bash has the command source; start the script with the line #!/bin/bash" && return 127 ;;
        esac
        ;;
    esac
}
