// Package checkup implements the health checks of "meshnode doctor". Each finding states a problem
// and suggests a fix.
//
// For a running node, the caller gathers [Facts] and calls [Facts.Findings]. Each check is a pure
// function of those facts. For a stopped node, [Offline] inspects its directory.
//
// A hint introduces a command for the local machine with a colon and a space, as in "start it with:
// meshnode start", so that the CLI can insert the flags that select the node. Commands for other
// machines appear in parentheses.
//
// The package has no state, and its functions are safe for concurrent use.
package checkup
