# shellcheck shell=sh disable=SC2154 # the variables that start with _mn_ precede this text

# Writes the shell's library into the node's cache, where all jobs of this release share it.
_mn_install() {
    _mn_new=$(mkdir -p "${MESHNODE_SHELL%/*}" && mktemp -d "$MESHNODE_SHELL.XXXXXX") && mkdir "$_mn_new/bin" || return
    printf %s "$_mn_library" >"$_mn_new/shell.sh" && printf %s "$_mn_sourcer" >"$_mn_new/source.sh" || return
    for _mn_name in conda mamba micromamba module ml uv poetry pdm pixi source activate deactivate workon; do
        # shellcheck disable=SC2016 # the command expands them
        printf '#!/bin/sh\n. "${0%%/*}/../shell.sh"\n_mn_as_program %s "$@"\n' "$_mn_name" >"$_mn_new/bin/$_mn_name" || return
    done
    chmod +x "$_mn_new"/bin/* || return
    ln -sn "${_mn_new##*/}" "$MESHNODE_SHELL" 2>/dev/null && return
    if [ -s "$MESHNODE_SHELL/shell.sh" ]; then # another task was first
        rm -r "$_mn_new"
    else # a power failure has emptied the earlier one
        ln -sfn "${_mn_new##*/}" "$MESHNODE_SHELL"
    fi
}

if [ "$1" = --enter ]; then
    shift
else
    case $_mn_job in *MESHNODE_CONDA*) ! command -v bash >/dev/null || exec bash "$0" --enter "$@" ;; esac # for activate.d
fi

export MESHNODE_START="$PWD" MESHNODE_SHELL="$MESHNODE_DIR/envs/shell-$_mn_version" MESHNODE_SETUP="$_mn_job"
[ -s "$MESHNODE_SHELL/shell.sh" ] || _mn_install
if [ ! -s "$MESHNODE_SHELL/shell.sh" ]; then
    echo "reporter:unavailable:it cannot write to $MESHNODE_DIR/envs: free disk space there" >&2
    exit 69
fi
if [ -n "${MESHNODE_INTERPRETER-}" ]; then
    PATH=$MESHNODE_INTERPRETER/bin:$PATH
    [ ! -d "$MESHNODE_INTERPRETER/share" ] || export CONDA_PREFIX="$MESHNODE_INTERPRETER"
fi
# shellcheck disable=SC1091
. "$MESHNODE_SHELL/shell.sh"
_mn_start </dev/null >&2
exec "$@"
