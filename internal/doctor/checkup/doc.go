// Package checkup finds what is wrong with a node's place in its mesh, in words
// that say what to do about it.
//
// Of a node that runs, whoever owns it gathers [Facts] and asks for
// [Facts.Findings]; each check is a function of some facts and nothing else. Of
// one that does not run, [Offline] looks at what it has left in its directory.
//
// Hints name commands for this node's own machine behind a colon and a space,
// "start it with: meshnode start", so that whoever prints them can put in the
// flags that select the node. What is to be done on other machines stands in
// parentheses.
//
// Functions of this package keep nothing and may be called from any goroutine.
package checkup
