package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/frontend/csvcmd"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// checkCSVFlags rejects a separator that CSV cannot have, and the given flags.
func checkCSVFlags(x *invocation, separator string, refused ...string) error {
	for _, name := range refused {
		if x.changed(name) {
			return fmt.Errorf("--csv cannot be combined with --%s", name)
		}
	}
	if utf8.RuneCountInString(separator) > 1 || !utf8.ValidString(separator) || strings.ContainsAny(separator, "\"\r\n") {
		return fmt.Errorf("with --csv, -t must be one character other than a quote or newline, not %q; in a shell, a TAB is $'\\t'", separator)
	}
	return nil
}

// openTable finds the columns of the inputs of sort --csv or join --csv.
func openTable(ctx context.Context, c *localapi.Client, inputs []string, separator string) (csvcmd.Table, error) {
	t, err := csvcmd.Open(input.Lister(ctx, func() (*localapi.Client, error) { return c, nil }), inputs, separator)
	if errors.As(err, new(*csvfile.LineError)) {
		err = cause.WithHint(err, "skip, comma and quote are options of job files; here, -t sets the separator, and tail -n +2 FILE | meshnode ... drops a title")
	}
	return t, err
}

// parseCSV validates the flags of sort --csv. The keys are checked once the header is known.
func (o *sortOptions) parseCSV(x *invocation) error {
	if len(o.separators) > 1 {
		return errors.New("-t is given more than once")
	}
	return checkCSVFlags(x, strings.Join(o.separators, ""), "check", "check-quiet", "zero-terminated", "record-size")
}

// csvStages returns the stages of sort --csv.
func (o *sortOptions) csvStages(ctx context.Context, c *localapi.Client, s flow.Sorting) ([]node.StageSpec, error) {
	t, err := openTable(ctx, c, o.inputs, strings.Join(o.separators, ""))
	if err != nil {
		return nil, err
	}
	order := csvcmd.Order{Keys: o.keys, Unique: *o.flags['u']}
	for _, f := range sortFlags {
		if *o.flags[f.letter[0]] && f.letter != "u" && f.letter != "s" { // the sort is always stable
			order.Letters += f.letter
		}
	}
	return csvcmd.Sort(s, t, order)
}
