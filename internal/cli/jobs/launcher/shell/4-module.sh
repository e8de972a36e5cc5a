# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The commands module and ml.

_mn_module() {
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
    is-loaded) case :${LOADEDMODULES-}: in *":${2-}"[:/]*) ;; *) return 1 ;; esac ;;
    is-avail) _mn_provides "${2-}" ;;
    esac
}

_mn_ml() {
    case ${1-list} in
    load | add | try-load | swap | switch | list | purge | reset | restore | unload | rm | del | use | unuse | av* | spider | show)
        _mn_module "$@"
        ;;
    --*) _mn_module "$@" ;;
    *) _mn_load "$@" ;;
    esac
}

_mn_load() {
    _mn_loaded=true
    for _mn_module; do
        case $_mn_module in -*) continue ;; esac
        case :${LOADEDMODULES-}: in *":$_mn_module:"*) continue ;; esac
        if _mn_known_module "$_mn_module" || _mn_provides "$_mn_module"; then
            export LOADEDMODULES="${LOADEDMODULES:+$LOADEDMODULES:}$_mn_module"
        else
            _mn_loaded=$_mn_optional_modules
            _mn_say "the module $_mn_module is not in this task; send an environment that has it with --python-env," \
                "or add --env LOADEDMODULES=$_mn_module if the script does not need it"
        fi
    done
    $_mn_loaded
}

# Reports whether the task has a program or a conda package that a module's name stands for, in any version.
_mn_provides() {
    _mn_lower=$(printf %s "${1%%/*}" | tr '[:upper:]' '[:lower:]')
    case $_mn_lower in
    *conda* | *mamba* | miniforge*) return 0 ;; # the activation decides
    python*) _mn_programs=python3 ;;
    cuda* | cudnn*) _mn_programs='nvcc nvidia-smi' ;;
    *mpi | mpich*) _mn_programs=mpirun ;;
    jdk | openjdk) _mn_programs=java ;;
    *) _mn_programs="${1%%/*} $_mn_lower" ;;
    esac
    for _mn_program in $_mn_programs; do
        if _mn_find_real "$_mn_program"; then
            case $_mn_real in "${MESHNODE_ACTIVE:-none}"/*) ;; *) _mn_say "using the node's $_mn_real for the module $1" ;; esac
            return 0
        fi
    done
    _mn_have "${CONDA_PREFIX-}/conda-meta/$_mn_lower"-[0-9]*.json
}
