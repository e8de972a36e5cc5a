# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The commands module and ml.

_mn_module() {
    if _mn_has_real_module; then
        _mn_call_real_module "$@"
        return
    fi
    if _mn_find_real module; then
        "$_mn_real" "$@"
        return
    fi
    while case ${1-} in -*) true ;; *) false ;; esac; do shift; done
    case ${1-list} in
    load | add) shift && _mn_load "$@" ;;
    try-load | try-add) shift && { _mn_load "$@" || true; } ;;
    swap | switch) shift $(($# - 1)) && _mn_load "$1" ;;
    list) echo "Loaded modules: ${LOADEDMODULES:-none}" >&2 ;;
    is-loaded) ! _mn_awaits_loading "${2-}" && case :${LOADEDMODULES-}: in *":${2-}"[:/]*) ;; *) return 1 ;; esac ;;
    is-avail) _mn_remedy='' && { _mn_is_sent "${2-}" || _mn_provides "${2-}"; } ;;
    esac
}

_mn_ml() {
    case ${1-list} in
    load | add | try-load | swap | switch | list | purge | reset | restore | unload | rm | del | use | unuse | av* | spider | show)
        _mn_module "$@"
        ;;
    --*) _mn_module "$@" ;;
    *) _mn_module load "$@" ;;
    esac
}

_mn_is_sent() { case $_mn_sent_modules in *":$1:"*) ;; *) return 1 ;; esac }

_mn_is_listed() { case :${LOADEDMODULES-}: in *":$1:"*) ;; *) return 1 ;; esac }

# Reports whether a module was sent and is not loaded yet. LOADEDMODULES cannot tell, because the user may set it.
_mn_awaits_loading() {
    case :${MESHNODE_MODULES-}: in *":$1:"*) return 1 ;; esac
    _mn_is_sent "$1"
}

_mn_load_known() {
    _mn_known_module "$1" && export MESHNODE_MODULES="${MESHNODE_MODULES-}:$1"
}

# launcher.ModuleNotices reads the messages of this file about missing modules and the node's programs.
_mn_say_no_module() {
    _mn_say "the module $1 is not in this task; ${_mn_remedy:-send an environment that has it with --python-env}," \
        "or add --env LOADEDMODULES=$1 if the script does not need it"
}

_mn_load() {
    _mn_loaded=true
    for _mn_module; do
        case $_mn_module in -*) continue ;; esac
        if _mn_is_listed "$_mn_module" && ! _mn_awaits_loading "$_mn_module"; then continue; fi
        if _mn_load_known "$_mn_module" || _mn_provides "$_mn_module"; then
            _mn_is_listed "$_mn_module" || export LOADEDMODULES="${LOADEDMODULES:+$LOADEDMODULES:}$_mn_module"
            _mn_keep_python "$_mn_module"
        else
            _mn_loaded=$_mn_optional_modules
            _mn_say_no_module "$_mn_module"
        fi
    done
    $_mn_loaded
}

# Reports whether the task has a program or a conda package that a module's name stands for, in any version.
_mn_provides() {
    _mn_lower=$(printf %s "${1%%/*}" | tr '[:upper:]' '[:lower:]')
    _mn_second=$_mn_lower
    case $_mn_lower in
    *conda* | *mamba* | miniforge*) return 0 ;; # the activation decides
    python*) _mn_program=python3 ;;
    cuda* | cudnn*) _mn_program=nvcc _mn_second=nvidia-smi ;;
    *mpi | mpich*) _mn_program=mpirun ;;
    jdk | openjdk) _mn_program=java ;;
    *) _mn_program=${1%%/*} ;;
    esac
    if _mn_find_real "$_mn_program" || _mn_find_real "$_mn_second"; then
        case $_mn_real in "${MESHNODE_ACTIVE:-none}"/*) return 0 ;; esac
        if ! _mn_has_real_module; then # which would know the node's programs better
            _mn_say "using the node's $_mn_real for the module $1${_mn_remedy:+; to use yours, $_mn_remedy}"
            return 0
        fi
    fi
    for _mn_file in "${CONDA_PREFIX-}/conda-meta/$_mn_lower"-[0-9]*.json; do
        [ ! -f "$_mn_file" ] || return 0
    done
    return 1
}

_mn_has_real_module() { command -v _mn_real_module >/dev/null; }

# Runs the node's own module command, and takes the modules that it lacks from the job.
_mn_call_real_module() {
    case ${1-} in load | add) ;; *) _mn_real_module "$@" && return || return ;; esac
    _mn_loaded=true
    _mn_real_module "$@" || _mn_loaded=false
    shift
    for _mn_module; do
        case $_mn_module in -*) continue ;; esac
        if ! $_mn_loaded && ! _mn_real_module is-loaded "$_mn_module"; then
            if ! _mn_load_known "$_mn_module" && ! _mn_provides "$_mn_module"; then
                _mn_say "the module $_mn_module is not in this task; ${_mn_remedy:-send an environment that has it with --python-env}"
                return 1
            fi
            _mn_say "using the job's own files for the module $_mn_module"
        elif _mn_is_sent "$_mn_module"; then # it goes before the node's version
            _mn_load_known "$_mn_module" || true
        fi
        _mn_keep_python "$_mn_module"
    done
}

# A module of Python must not displace the environment that stands for it.
_mn_keep_python() {
    [ -x "${MESHNODE_ACTIVE:-/nonexistent}/bin/python" ] || return 0
    case ${1%%/*} in [Pp]ython | [Pp]ython3 | *conda* | *[Mm]amba* | [Mm]iniforge*) ;; *) return 0 ;; esac
    PATH=$MESHNODE_ACTIVE/bin:$PATH
    ! $_mn_commands || PATH=$MESHNODE_SHELL/bin:$PATH
}
