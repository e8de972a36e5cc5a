# shellcheck shell=sh disable=SC2034,SC2154 # the files of this directory are read as one
# The commands uv, poetry, pdm and pixi.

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

# Succeeds if a table of tasks or scripts of pdm or pixi, in the nearest description of a project, has a name.
_mn_is_task() {
    _mn_dir=$PWD
    while [ -n "$_mn_dir" ] && [ ! -f "$_mn_dir/pixi.toml" ] && [ ! -f "$_mn_dir/pyproject.toml" ]; do _mn_dir=${_mn_dir%/*}; done
    cat "$_mn_dir/pixi.toml" "$_mn_dir/pyproject.toml" 2>/dev/null | _mn_name=$1 awk '
        BEGIN { name = ENVIRON["_mn_name"] }
        { gsub(/["\047 \t\r]/, "") }
        /^\[/ { inside = $0 ~ /(pdm\.scripts|\[tasks|\.tasks)\]/ }
        /^\[/ && (index($0, "pdm.scripts." name "]") || index($0, "tasks." name "]")) { found = 1 }
        inside && (index($0, name "=") == 1 || index($0, name ".") == 1) { found = 1 }
        END { exit !found }'
}

_mn_project_tool() {
    _mn_tool=$1 _mn_answers=false
    shift
    case ${1-} in run | install | sync) [ -z "${MESHNODE_ACTIVE-}" ] || _mn_answers=true ;; esac
    if _mn_find_real "$_mn_tool" && ! { $_mn_answers && $_mn_replaces_uv; }; then exec "$_mn_real" "$@"; fi
    $_mn_answers || _mn_stop "$_mn_tool ${1-}: this node has no $_mn_tool; $_mn_tool run works only if the job has your environment"
    [ "$1" = run ] || exit 0
    shift
    while :; do
        case ${1-} in
        '') _mn_stop "$_mn_tool run needs a command" ;;
        --frozen | --locked | -q | --quiet | --) shift ;;
        -*) _mn_stop "$_mn_tool run $1 is not supported in a task; remove the option, and name an environment with --python-env" ;;
        *) break ;;
        esac
    done
    if [ "$_mn_tool" != poetry ] && _mn_is_task "$1"; then
        _mn_stop "only $_mn_tool can run the project's task $1; submit its command instead"
    fi
    case $_mn_tool:$1 in pdm:*.py) exec python "$@" ;; esac
    exec "$@"
}
