// Package rules tests the structure of the repository: the order of its layers, the purity of its
// state machines, the size of its types and files, and the links in its documents.
//
// It has no API. Its tests read the source, and name each file that breaks a rule.
package rules
