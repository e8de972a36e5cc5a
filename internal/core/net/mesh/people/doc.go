// Package people decides which person owns which node, from a grow-only set of signed statements.
//
// A node joins a person in three steps:
//
//  1. The node signs a request.
//  2. Another node signs an acceptance of it. A token for a person comes with one.
//  3. The node signs a confirmation, which cites exactly one acceptance.
//
// The cited node is one of the person's machines, so the machines form a tree. Only a root cites an admin instead,
// and an honest node becomes a root only if the person has no machine left. The admin names the roots of the removed
// machines, whose jobs it inherits. The third step is what keeps an admin out: it can plant a tree of its own, but
// no machine of the person will cite it. If two trees of one name both have a machine, neither has an owner.
//
// No statement has a date, because the holder of a key could choose it. The statements of a removed machine count only
// if its removal lists them. A [Directory] is thus a function of the statements and the removals, in any order.
//
// A [Set] and a Directory are safe for concurrent use.
package people
