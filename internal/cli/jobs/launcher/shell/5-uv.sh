# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The command uv.

_mn_uv() {
    _mn_answers=false
    case ${1-} in run | sync) [ -z "${MESHNODE_ACTIVE-}" ] || _mn_answers=true ;; esac
    if _mn_find_real uv && ! { $_mn_answers && $_mn_replaces_uv; }; then exec "$_mn_real" "$@"; fi
    $_mn_answers || _mn_stop "uv ${1-}: this node has no uv; with --project, uv run and uv sync use your environment"
    [ "$1" = run ] || exit 0
    shift
    while :; do
        case ${1-} in
        '') _mn_stop "uv run needs a command" ;;
        -m | --module) shift && exec python -m "$@" ;;
        -s | --script) shift && exec python "$@" ;;
        --extra | --group) shift ;;
        --extra=* | --group=* | --all-extras | --all-groups | --dev | --no-dev | --active | --no-progress) ;;
        --frozen | --locked | --no-sync | --offline | --no-cache | -q | --quiet | --) ;;
        -*) _mn_stop "uv run $1 needs another environment than the one that was sent; remove the option" ;;
        *.py) exec python "$@" ;;
        *) exec "$@" ;;
        esac
        shift
    done
}
