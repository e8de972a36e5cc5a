# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The job's environments.

# Selects an environment, given the arguments from _mn_each_environment.
_mn_select() {
    eval "_mn_root=\$$1"
    _mn_exports=$2 _mn_name=$3
}

# Selects an environment if _mn_wanted is one of its names.
_mn_matches() {
    _mn_select "$@"
    [ "$_mn_wanted" != "$_mn_name" ] || return 0
    shift 3
    for _mn_other in "$_mn_root" "$@"; do
        _mn_clean "$_mn_other"
        # shellcheck disable=SC3013 # every shell has it
        if [ "$_mn_wanted" = "$_mn_path" ] || [ "$_mn_wanted" -ef "$_mn_path" ]; then return 0; fi
    done
    return 1
}

# Makes the selected environment the active one.
_mn_enter() {
    case $PATH: in "$MESHNODE_SHELL/bin:"*) PATH=${PATH#*:} ;; esac
    if [ ! -d "$_mn_root/conda-meta" ]; then
        export VIRTUAL_ENV="$_mn_root"
    elif [ "${CONDA_PREFIX-}" != "$_mn_root" ]; then
        _mn_enter_conda
    fi
    case $PATH: in "$_mn_root/bin:"*) ;; *) PATH=$_mn_root/bin:$PATH ;; esac
    _mn_keep_mpirun
    ! $_mn_commands || PATH=$MESHNODE_SHELL/bin:$PATH
    export PATH MESHNODE_ACTIVE="$_mn_root" MESHNODE_PATH="$PATH"
}

# Notes that the script has left the job's environment for another, which a profile must then not displace.
_mn_follow() {
    [ -z "${MESHNODE_ACTIVE-}" ] || [ -z "$1" ] || export MESHNODE_ACTIVE="$1" MESHNODE_PATH="$PATH"
}

_mn_enter_conda() {
    _mn_flags=$-
    set +eu
    if [ -d "$CONDA_PREFIX/conda-meta" ]; then
        _mn_run_scripts deactivate.d
        PATH=$(printf %s ":$PATH:" | awk -v RS=: -v old="$CONDA_PREFIX/bin" '$0 != "" && $0 != old { printf "%s%s", sep, $0; sep = ":" }')
    fi
    export CONDA_PREFIX="$_mn_root" CONDA_DEFAULT_ENV="$_mn_name" CONDA_SHLVL=1 PATH="$_mn_root/bin:$PATH"
    eval "$_mn_exports"
    _mn_run_scripts activate.d
    _mn_restore_flags "$_mn_flags"
}

_mn_run_scripts() {
    for _mn_file in "$CONDA_PREFIX/etc/conda/$1"/*.sh; do
        # shellcheck disable=SC1090
        [ ! -f "$_mn_file" ] || \. "$_mn_file"
    done
}

_mn_restore_flags() {
    case $1 in *e*) set -e ;; esac
    case $1 in *u*) set -u ;; esac
}

# Activates one of the job's environments, by its name or path.
_mn_activate() {
    _mn_wanted=$1
    case $1 in */*) _mn_clean "$1" && _mn_wanted=$_mn_path ;; esac
    _mn_each_environment _mn_matches || return 1
    if $_mn_is_program && [ "$_mn_root" != "${CONDA_PREFIX-}" ] && [ "$_mn_root" != "${VIRTUAL_ENV-}" ]; then
        _mn_stop "only a script for bash can switch to the environment $1; start it with the line #!/bin/bash"
    fi
    _mn_enter
}

# Handles an environment that neither the job nor the node has.
_mn_substitute() {
    if [ "$1" = base ] && $_mn_skips_base; then return; fi
    $_mn_stands_in || _mn_missing "$1"
    _mn_say "using the environment of --python-env in place of $1"
}

# Shows an environment at those of the submitter's paths that the node has left empty for it.
_mn_place() {
    _mn_select "$@"
    case $1 in MESHNODE_EXTRA_*) export MESHNODE_ENVS="${MESHNODE_ENVS:+$MESHNODE_ENVS:}$_mn_root" ;; esac
    _mn_variable=$1 _mn_first=${4-}
    shift 3
    for _mn_other; do
        case "
${MESHNODE_PLACES-}
" in *"
$_mn_other
"*) if [ -e "$_mn_other/bin" ] || [ -e "$_mn_other/conda-meta" ]; then continue; fi ;; *) continue ;; esac
        ln -s "$_mn_root"/* "$_mn_other/" || _mn_stop "cannot show the environment at $_mn_other"
        if [ "$_mn_variable" = MESHNODE_VENV ] && [ "$_mn_other" = "$_mn_first" ]; then MESHNODE_VENV=$_mn_other; fi
    done
    return 1
}

_mn_enter_if_active() {
    _mn_select "$@"
    case $1 in MESHNODE_EXTRA_*) ;; *) _mn_enter ;; esac
    return 1
}

# Prepares the variables of a command. The launcher calls it once.
_mn_start() {
    unset MESHNODE_ENVS MESHNODE_ACTIVE
    export MESHNODE_VENV="${MESHNODE_VENV-${VIRTUAL_ENV-}}"
    [ -z "${MESHNODE_CONDA-}" ] || unset CONDA_PREFIX
    _mn_each_environment _mn_place
    PATH=${_mn_sent_path:+$_mn_sent_path:}$PATH
    ! $_mn_commands || PATH=$MESHNODE_SHELL/bin:$PATH
    _mn_each_environment _mn_enter_if_active
    [ -z "$_mn_sites" ] || export MESHNODE_SITES="$_mn_sites${MESHNODE_SITES-}"
    export MESHNODE_PATH="$PATH" MESHNODE_BASH_ENV="${BASH_ENV-}" BASH_ENV="$MESHNODE_SHELL/shell.sh"
}
