# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The commands conda, mamba and micromamba.

_mn_conda() {
    _mn_tool=$1
    shift
    case ${1-} in
    activate) shift && _mn_conda_activate "$@" ;;
    run) shift && (_mn_conda_run "$@") ;;
    deactivate) [ -n "${MESHNODE_ACTIVE-}" ] || ! _mn_has_real || _mn_call_real "$@" ;;
    shell*) # the hook
        if _mn_find_real "$_mn_tool"; then "$_mn_real" "$@"; fi
        # shellcheck disable=SC2016 # the caller evaluates it
        echo 'if [ -n "${BASH_VERSION-}" ] && declare -F _mn_define >/dev/null; then _mn_define; fi'
        ;;
    *) if _mn_has_real; then _mn_call_real "$@"; else _mn_conda_answer "$@"; fi ;;
    esac
}

_mn_has_real() { command -v "_mn_real_$_mn_tool" >/dev/null || _mn_find_real "$_mn_tool"; }

_mn_call_real() {
    if command -v "_mn_real_$_mn_tool" >/dev/null; then "_mn_real_$_mn_tool" "$@"; else "$_mn_real" "$@"; fi
}

_mn_conda_activate() {
    _mn_target=base
    for _mn_word; do
        case $_mn_word in -*) ;; *) _mn_target=$_mn_word ;; esac
    done
    if _mn_activate "$_mn_target"; then return; fi
    if command -v "_mn_real_$_mn_tool" >/dev/null && _mn_call_real activate "$@"; then
        _mn_follow "${CONDA_PREFIX-}"
        return
    fi
    _mn_substitute "$_mn_target"
}

# Runs in a subshell.
_mn_conda_run() {
    _mn_is_program=false _mn_target='' _mn_options=0 _mn_option=''
    for _mn_word; do
        case $_mn_option$_mn_word in
        -n=* | --name=* | -p=* | --prefix=*) _mn_target=${_mn_word#-*=} _mn_option='' ;;
        -n | --name | -p | --prefix) _mn_option=$_mn_word= ;;
        --no-capture-output | --live-stream | --) ;;
        *) break ;;
        esac
        _mn_options=$((_mn_options + 1))
    done
    if [ -n "$_mn_target" ] && ! _mn_activate "$_mn_target"; then
        if _mn_has_real; then _mn_call_real run "$@" && exit || exit; fi
        _mn_substitute "$_mn_target"
    fi
    shift "$_mn_options"
    exec "$@"
}

_mn_list_one() {
    _mn_select "$@"
    printf '%-24s %s\n' "$_mn_name" "$_mn_root"
    return 1
}

# Answers what scripts ask conda before they activate an environment.
_mn_conda_answer() {
    case ${1-}${2+ $2} in
    'info --base' | 'info --root') echo "$MESHNODE_SHELL/conda" ;;
    info | 'info -e' | 'info --envs' | 'env list') _mn_each_environment _mn_list_one || true ;;
    list) for _mn_file in "${CONDA_PREFIX-}"/conda-meta/*.json; do [ ! -f "$_mn_file" ] || basename "$_mn_file" .json; done ;;
    --version | -V) echo "$_mn_tool (provided by meshnode)" ;;
    init* | 'config --set'*) ;;
    *)
        _mn_say "$_mn_tool $1: this node has no $_mn_tool; prepare the environment on your machine, and send it with --python-env"
        return 127
        ;;
    esac
}
