# shellcheck shell=sh disable=SC2154 # the variables that start with _mn_ precede this text

# Does what "conda activate" does. As a function, it keeps the packages' scripts from the arguments.
_mn_activate_conda() {
    export CONDA_PREFIX="$MESHNODE_CONDA" CONDA_DEFAULT_ENV="${_mn_conda##*/}" CONDA_SHLVL=1
    PATH="${VIRTUAL_ENV:+$VIRTUAL_ENV/bin:}$CONDA_PREFIX/bin:$PATH"
    eval "$_mn_exports"
    for _mn_file in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do
        # shellcheck disable=SC1090
        [ ! -f "$_mn_file" ] || . "$_mn_file"
    done
}

if [ "$1" = --enter ]; then # the environment is in the cache
    shift
    [ -z "$_mn_conda" ] || _mn_activate_conda </dev/null >&2
    exec "$@"
fi

if [ "$1" != --python ]; then
    _mn_shell="sh"
    if [ -n "$_mn_conda" ] && command -v bash >/dev/null; then # many scripts in activate.d need it
        _mn_shell=bash
    fi
    set -- "$_mn_shell" "$0" --enter "$@"
    if [ -n "$_mn_tools" ]; then
        [ -x "${MESHNODE_PROGRAM-}" ] && exec "$MESHNODE_PROGRAM" env run "$_mn_tools" -- sh "$0" --python "$@"
        echo "reporter:unavailable:it cannot unpack a conda environment without Python: update meshnode there" >&2
        exit 69
    fi
else
    shift
fi
[ -z "$_mn_tree" ] || export MESHNODE_TREE="$_mn_tree"
