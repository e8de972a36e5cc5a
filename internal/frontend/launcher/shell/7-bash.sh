# shellcheck shell=bash disable=SC1001,SC2119,SC2120,SC2142,SC2317,SC2034,SC2154 # the files of this directory are read as one
# The rest is for a bash that starts. Other shells never read that far.
[ -n "${BASH_VERSION-}" ] && [ "${BASH_ENV-}" = "$MESHNODE_SHELL/shell.sh" ] || return 0
case $0 in "$MESHNODE_SHELL"/bin/*) return 0 ;; esac

# Defines the commands. The node's own become _mn_real_NAME.
_mn_define() {
    for _mn_tool in conda mamba micromamba; do
        if declare -F "$_mn_tool" >/dev/null && _mn_text=$(declare -f "$_mn_tool"); then
            case $_mn_text in *_mn_conda*) ;; *) eval "_mn_real_$_mn_text" ;; esac
        fi
        eval "$_mn_tool() { _mn_conda $_mn_tool \"\$@\"; }"
    done
    if _mn_text=$(declare -f module) && [ "${_mn_text#*_mn_module}" = "$_mn_text" ]; then
        eval "_mn_real_$_mn_text"
        export -f _mn_real_module # because module stays exported
    fi
    module() { _mn_module "$@"; }
    declare -F ml >/dev/null || ml() { _mn_ml "$@"; }
    declare -F workon >/dev/null || workon() { _mn_activate "${1-}" || _mn_substitute "${1-}"; }
    declare -F deactivate >/dev/null || deactivate() { :; }
}

# Puts an image's PATH ahead of the system's directories, and after those that a profile has put before them.
_mn_restore_image_path() {
    _mn_front='' _mn_rest=$PATH:
    while [ -n "$_mn_rest" ]; do
        case ${_mn_rest%%:*} in /bin | /sbin | /usr/bin | /usr/sbin | /usr/local/bin | /usr/local/sbin) break ;; esac
        _mn_front=$_mn_front${_mn_rest%%:*}: _mn_rest=${_mn_rest#*:}
    done
    PATH=$_mn_front$1${_mn_rest:+:${_mn_rest%:}}
}

# Undoes what a profile has done to a PATH: the job's directories come first again, and none is missing.
_mn_restore_path() {
    [ -z "${MESHNODE_IMAGE-}" ] || _mn_restore_image_path "$1"
    _mn_rest=$1:
    while [ -n "$_mn_rest" ]; do
        _mn_dir=${_mn_rest%%:*} _mn_rest=${_mn_rest#*:}
        case :$PATH: in *":$_mn_dir:"*) ;; *) PATH=$PATH:$_mn_dir ;; esac
    done
    PATH=${_mn_sent_path:+$_mn_sent_path:}$PATH
    [ -z "${MESHNODE_ACTIVE-}" ] || PATH=${MESHNODE_CONDA:+$CONDA_PREFIX/bin:}$PATH
    [ -z "${MESHNODE_ACTIVE-}" ] || PATH=$MESHNODE_ACTIVE/bin:$PATH
    [ ! -d "${SLURM_SUBMIT_DIR-}/.meshnode-slurm" ] || PATH=$SLURM_SUBMIT_DIR/.meshnode-slurm:$PATH
    ! $_mn_commands || PATH=$MESHNODE_SHELL/bin:$PATH
}

# Replaces source. That needs aliases, so it removes a profile's, such as cp -i, which the script does not expect.
_mn_set_aliases() {
    $_mn_commands || return 0
    $_mn_uses_aliases || unalias -a
    shopt -s expand_aliases
    alias source='\source "$MESHNODE_SHELL/source.sh" "$#" ${1+"$@"}'
    alias .='\source "$MESHNODE_SHELL/source.sh" "$#" ${1+"$@"}'
}

# Takes the PATH and the flags that source.sh has saved.
_mn_after_startup() {
    _mn_restore_path "${_mn_saved[1]}"
    _mn_flags=${_mn_saved[0]}
    _mn_saved=("${_mn_saved[@]:2}")
    if [ "${BASH_ENV-}" != "$MESHNODE_SHELL/shell.sh" ]; then # Lmod sets it
        export MESHNODE_BASH_ENV="${BASH_ENV-}" BASH_ENV="$MESHNODE_SHELL/shell.sh"
    fi
    _mn_define
    _mn_set_aliases
    _mn_restore_flags "$_mn_flags"
}

# The copy of an activation script names a directory that the node may lack.
_mn_after_activation() {
    [ -z "${VIRTUAL_ENV-}" ] || [ -x "$VIRTUAL_ENV/bin/python" ] || _mn_missing "$VIRTUAL_ENV"
    case $PATH in
    "${VIRTUAL_ENV-}/bin:"*) _mn_follow "${VIRTUAL_ENV-}" ;;
    *) _mn_follow "${CONDA_PREFIX-}" ;;
    esac
    _mn_keep_mpirun
    _mn_define
}

# shellcheck disable=SC1090
[ ! -f "${MESHNODE_BASH_ENV-}" ] || [ "$MESHNODE_BASH_ENV" = "$BASH_ENV" ] || \. "$MESHNODE_BASH_ENV"
! shopt -q login_shell || _mn_restore_path "$MESHNODE_PATH"
_mn_define
_mn_set_aliases
