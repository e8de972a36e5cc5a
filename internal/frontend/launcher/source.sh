# shellcheck shell=bash disable=SC1001,SC1090
# Replaces bash's source, through an alias that adds the number of the caller's arguments, and those arguments.
# In a function, what the file declares would be local.
_mn_words=("${@:$1+2}")
set -- "${@:2:$1}"
_mn_before_source ${_mn_words[@]+"${_mn_words[@]}"}
# shellcheck disable=SC2154 # set by _mn_before_source
case $_mn_kind in
answered) ;;
other)
    \source "${_mn_words[@]}"
    _mn_status=$?
    set -- "$@" # bash keeps the file's changes to the arguments only after a set
    return "$_mn_status"
    ;;
startup) # the node's own, which is not written for set -eu
    _mn_flags=$-
    set +eu
    _mn_saved=("$_mn_flags" "$PATH" "${_mn_saved[@]}")
    \source "${_mn_words[@]}"
    _mn_after_startup
    ;;
activation)
    \source "${_mn_words[@]}" || _mn_missing "${_mn_words[*]}"
    _mn_after_activation
    ;;
esac
