package story

import (
	"fmt"
	"regexp"
	"slices"
	"time"
)

var validName = regexp.MustCompile(`^[a-z][a-z0-9]*$`)

// CheckNames returns an error if an operation is no verb, or refers to a node or a job that the story has not declared.
// A player would skip such an operation, and so a story with a typing error would pass.
func (s Story) CheckNames() error {
	nodes, jobs := map[string]bool{}, map[string]bool{}
	for _, op := range s {
		if err := op.checkNames(nodes, jobs); err != nil {
			return fmt.Errorf("%q: %w", op, err)
		}
	}
	return nil
}

// checkNames checks one operation, and adds the name that it declares.
func (o Op) checkNames(nodes, jobs map[string]bool) error {
	is := func(verbs ...Word) bool { return slices.Contains(verbs, o.Verb) }
	isValid := true
	switch {
	case is(Node):
		nodes[o.Target] = true
		isValid = validName.MatchString(o.Target)
	case is(jobKinds...), is(sequels...):
		jobs[o.Target] = true
		isValid = validName.MatchString(o.Target)
	case is(faults...), is(Recover, Collect):
		isValid = nodes[o.Target]
	case is(Fetch, Watch, Cancel, Discard, Await):
		isValid = jobs[o.Target]
	case is(Idle, Expire):
		_, err := time.ParseDuration(o.Target)
		isValid = err == nil
	case !is(actions...):
		return fmt.Errorf("%s is not a verb", o.Verb)
	}
	if !isValid {
		return fmt.Errorf("%s is not a valid target of %s", o.Target, o.Verb)
	}

	for option, declared := range map[Word]map[string]bool{By: nodes, On: nodes, After: jobs, Of: jobs} {
		if o.Has(option) && !declared[o.Value(option)] {
			return fmt.Errorf("%s is not declared", o.Value(option))
		}
	}
	return nil
}
