# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The commands with which scripts set up environments: conda, module, source and uv. They succeed if the task has
# what they ask for, and defer to the node's own. Bash reads this file through BASH_ENV, and other shells run the
# programs in bin. It must work under set -eu.
#
# MESHNODE_SETUP describes the job. It sets the flags of launcher.Shell and defines:
#   _mn_each_environment F   calls "F VARIABLE EXPORTS NAME PATH..." for each environment, until one call succeeds
#   _mn_known_module NAME    loads a module of the submitting machine, if the task has its directories;
#                            it sets _mn_remedy to Module.Remedy
eval "${MESHNODE_SETUP-}"
_mn_is_program=false

_mn_say() { echo "meshnode: $*" >&2; }

# Ends the script, which must not go on in the wrong environment.
_mn_stop() {
    _mn_say "$@"
    ! $_mn_is_program || kill "$PPID"
    exit 1
}

_mn_missing() {
    _mn_stop "the environment $1 is not in this task; send it with --python-env, or find it with --project"
}

_mn_have() {
    for _mn_dir; do [ -e "$_mn_dir" ] || return 1; done
}

# Keeps the mpirun of a Slurm script on several nodes ahead of the real one, which it calls.
_mn_keep_mpirun() { [ -z "${SLURM_MESHNODE_SHARED-}" ] || PATH=$SLURM_MESHNODE_SHARED/.meshnode-slurm:$PATH; }

# Puts directories first in a variable. It replaces a value that is not a search path.
_mn_prepend() {
    case $1 in
    *PATH | *LIBS* | *DIRS) eval "export $1=\"\$2\${$1:+:\$$1}\"" ;;
    *) export "$1=$2" ;;
    esac
    _mn_keep_mpirun
    $_mn_is_program && _mn_stop "only a script for bash can load that module; start it with the line #!/bin/bash"
    return 0
}

# Sets _mn_path to an absolute path without dots.
_mn_clean() {
    case $1 in /*) _mn_rest=$1/ ;; *) _mn_rest=$PWD/$1/ ;; esac
    _mn_path=
    while [ -n "$_mn_rest" ]; do
        case ${_mn_rest%%/*} in
        '' | .) ;;
        ..) _mn_path=${_mn_path%/*} ;;
        *) _mn_path=$_mn_path/${_mn_rest%%/*} ;;
        esac
        _mn_rest=${_mn_rest#*/}
    done
}

# Sets _mn_real to the node's own program of a name.
_mn_find_real() {
    _mn_rest=$PATH:
    while [ -n "$_mn_rest" ]; do
        _mn_real=${_mn_rest%%:*}/$1 _mn_rest=${_mn_rest#*:}
        [ -f "$_mn_real" ] && [ -x "$_mn_real" ] && [ ! -f "${_mn_real%/*}/../source.sh" ] && return
    done
    return 1
}
