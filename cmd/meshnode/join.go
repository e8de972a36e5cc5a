package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/internal/frontend/csvcmd"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// joinOptions are the flags of join.
type joinOptions struct {
	filterOptions
	fields    [2]int // the number of each file's join field
	both      int
	by        string
	keys      [2]string // with csv, the join columns of each file
	separator string
	unpaired  []int
	only      []int
	form      string
	empty     string
	broadcast bool
	mode      ops.JoinMode
}

func newJoin(a *app) *cobra.Command {
	o := &joinOptions{}
	cmd := a.define(command{
		use:   "join [flags] FILE|CID|- FILE|CID|-",
		short: "Join two files on a common field, as join(1) does",
		long: `Join the lines of two files or directories that have an equal field. The inputs need not be
sorted. The result is identical to that of GNU join with LC_ALL=C on the sorted inputs. Here
-o names the output file, and --form replaces the -o option of join(1). Ctrl-C leaves the job
running, except on a temporary node; collect its result with meshnode job result.
See docs/reference/programs.md for details.

To add this machine to a mesh, use meshnode start --join TOKEN instead.`,
		flagGroups: joinGroups,
		example: `# Join two files that both start with a user ID.
meshnode join visits users
# Join by field 2 of visits and field 1 of users, and keep users without visits.
meshnode join -t , --header -1 2 -2 1 -a 2 visits.csv users.csv -o named.csv
# Join CSV with a header and quotes, by column names.
meshnode join --csv --by user_id=id visits.csv users.csv
# Print the third field of the users without visits.
meshnode join -t , -1 2 -v 2 --form 2.3 visits.csv users.csv`,
		args:     cobra.ArbitraryArgs,
		verbatim: true,
		check:    o.parse,
		run:      func(x *invocation) error { return o.runOver(x, !o.csv, o.plan) },
	})
	o.addFlags(cmd)
	return cmd
}

func (o *joinOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVarP(&o.fields[0], "first-field", "1", 1, "join field of the first file")
	f.IntVarP(&o.fields[1], "second-field", "2", 1, "join field of the second file")
	f.IntVarP(&o.both, "field", "j", 0, "join field of both files")
	f.BoolVar(&o.csv, "csv", false, "read CSV with a header, or Parquet, and write CSV; --form then takes a list of columns")
	f.StringVar(&o.by, "by", "", "with --csv, the join `columns` of both files, or FIRST=SECOND if their names differ")
	f.StringVarP(&o.separator, "field-separator", "t", "", "byte that separates fields (default: blanks in the input, a space in the output)")
	f.IntSliceVarP(&o.unpaired, "all", "a", nil, "also print the unmatched lines of this file, 1 or 2; repeatable")
	f.IntSliceVarP(&o.only, "only", "v", nil, "print only the unmatched lines of this file, 1 or 2; repeatable")
	f.StringVar(&o.form, "form", "", "output fields, such as 0,1.2,2.3: 0 is the join field, 1.2 is field 2 of file 1 (default: all)")
	f.StringVarP(&o.empty, "empty", "e", "", "replacement for empty and missing output fields")
	f.BoolVarP(&o.mode.IgnoreCase, "ignore-case", "i", false, "ignore the case of ASCII letters in the join field")
	f.BoolVar(&o.mode.Header, "header", false, "treat the first line of each file as a header, and print the joined headers first")
	f.BoolVarP(&o.mode.Zero, "zero-terminated", "z", false, "lines end with NUL instead of a newline")
	f.Bool("nocheck-order", false, "ignored; the inputs need not be sorted")
	f.StringVarP(&o.Out.Path, "out", "o", "", "output file, local, mesh:/PATH or s3://; a new directory of parts with --partitions or a trailing /")
	f.Var(&o.partitions, "partitions", "number of parts that are joined in parallel (default: auto, by input size and slots)")
	f.BoolVar(&o.broadcast, "broadcast", false, "send the smaller file to every task, and keep the order of the other")
	o.commonFlags(cmd)
}

// rowForm matches the argument of -o in join(1).
var rowForm = regexp.MustCompile(`^(auto|(0|[12]\.[0-9]+)([, ](0|[12]\.[0-9]+))*)$`)

// parse validates the flags. Its errors are usage errors.
func (o *joinOptions) parse(x *invocation) error {
	if o.inputs = x.args; len(o.inputs) != 2 {
		err := fmt.Errorf("join reads two files, not %d", len(o.inputs))
		return cause.WithHint(err, "to add this machine to a mesh: meshnode start --join TOKEN")
	}
	if x.changed("field") {
		if x.changed("first-field") || x.changed("second-field") {
			return errors.New("-j sets the field of both files: leave out -1 and -2, or -j")
		}
		o.fields = [2]int{o.both, o.both}
	}
	if o.separator == `\0` {
		o.separator = "\x00"
	}
	if err := o.parseKeys(x); err != nil {
		return err
	}
	switch {
	case len(o.separator) > 1 && !o.csv:
		return fmt.Errorf("-t must be one byte, not %q; in a shell, a TAB is $'\\t'", o.separator)
	case slices.ContainsFunc(slices.Concat(o.unpaired, o.only), func(n int) bool { return n != 1 && n != 2 }):
		return errors.New("-a and -v take 1 or 2, the file whose unmatched lines to print")
	case o.broadcast && o.how() == "outer":
		return errors.New("--broadcast can find the unmatched lines of one file only: omit it to get those of both")
	case o.broadcast && x.changed("partitions"):
		return errors.New("--broadcast makes no partitions: omit it or --partitions")
	case strings.Contains(o.empty, "\n"):
		return errors.New("the argument of -e must not contain a newline")
	case rowForm.MatchString(o.Out.Path):
		return cause.WithHint(fmt.Errorf("-o names the output file here, but %q looks like a list of fields", o.Out.Path),
			"to select fields: --form "+shellword.Quote(o.Out.Path)+"; for a file of that name: -o "+shellword.Quote("./"+o.Out.Path))
	case o.inputs[0] == input.Stdin && o.inputs[1] == input.Stdin:
		return errors.New("standard input is named twice, but can be read only once")
	}
	if x.changed("form") && !o.csv {
		if err := ops.CheckRowForm(o.form); err != nil {
			return fmt.Errorf("--form: %w", err)
		}
	}
	if err := o.checkPartitions(x); err != nil {
		return err
	}
	o.Out.PartsIfSlash()
	return o.fill(x)
}

// parseKeys validates the join fields. Columns are checked once the headers are known.
func (o *joinOptions) parseKeys(x *invocation) error {
	switch {
	case min(o.fields[0], o.fields[1]) < 1:
		return errors.New("fields are counted from 1")
	case x.changed("by") && !o.csv:
		return errors.New("--by names columns: add --csv")
	case x.changed("by") && slices.ContainsFunc([]string{"first-field", "second-field", "field"}, x.changed):
		return errors.New("--by sets the columns of both files: leave out -1, -2 and -j, or --by")
	case !o.csv:
		return nil
	}
	o.keys = [2]string{strconv.Itoa(o.fields[0]), strconv.Itoa(o.fields[1])}
	if x.changed("by") {
		first, second, differ := strings.Cut(o.by, "=")
		o.keys = [2]string{first, second}
		if !differ {
			o.keys[1] = first
		}
	}
	return checkCSVFlags(x, o.separator, "zero-terminated")
}

// how returns the kind of join that -a and -v select.
func (o *joinOptions) how() string {
	wanted := slices.Concat(o.unpaired, o.only)
	left, right := slices.Contains(wanted, 1), slices.Contains(wanted, 2)
	switch {
	case left && right:
		return "outer"
	case left:
		return "left"
	case right:
		return "right"
	}
	return "inner"
}

// plan chooses the number of partitions and builds the stages.
func (o *joinOptions) plan(x *invocation) error {
	if !o.csv {
		input.WarnWindowsText(x.stderr, o.inputs)
	}
	j := flow.Joining{
		Name: "join", Separator: o.separator, How: o.how(), Memory: o.Spec.Memory, Only: len(o.only) > 0, Form: o.form, Empty: o.empty, JoinMode: o.mode,
	}
	all := int64(0)
	for i, in := range o.inputs {
		bytes, err := sizeOf(x.ctx, x.node, []string{in})
		if err != nil {
			return err
		}
		if o.Spec.Split > 0 && bytes/o.Spec.Split > protocol.MaxInputs/2 {
			return cause.WithHint(fmt.Errorf("--split %d makes too many splits of %s", o.Spec.Split, quantity.FormatBytes(bytes)),
				"omit --split to choose a size automatically")
		}
		all += bytes
		j.Sides[i] = flow.Side{Inputs: []string{in}, Bytes: bytes, Field: o.fields[i]}
	}
	if o.broadcast {
		if err := checkBroadcast(j, x.stderr); err != nil {
			return err
		}
	} else if err := o.choosePartitions(x, "joining", all); err != nil {
		return err
	}
	j.Partitions = o.partitions.n
	var err error
	o.Spec.Stages, err = o.stages(x.ctx, x.node, j)
	return err
}

// stages builds the stages of the join.
func (o *joinOptions) stages(ctx context.Context, c *localapi.Client, j flow.Joining) (stages []node.StageSpec, err error) {
	switch {
	case o.csv:
		var tables [2]csvcmd.Table
		for i := range tables {
			if tables[i], err = openTable(ctx, c, j.Sides[i].Inputs, o.separator); err != nil {
				return nil, err
			}
		}
		return csvcmd.Join(j, tables, o.keys, o.broadcast)
	case o.broadcast:
		return flow.BroadcastLines(j), nil
	}
	return flow.JoinLines(j), nil
}

// checkBroadcast checks the size of the file that is sent to every task, and announces it.
func checkBroadcast(j flow.Joining, note io.Writer) error {
	file, bytes := j.Table()+1, j.Sides[j.Table()].Bytes
	if bytes > shuffle.DefaultMemory {
		return cause.WithHint(fmt.Errorf("--broadcast would send file %d to every task, but it has %s and the limit is %s",
			file, quantity.FormatBytes(bytes), quantity.FormatBytes(shuffle.DefaultMemory)),
			"omit --broadcast")
	}
	fmt.Fprintf(note, "joining with file %d, of %s, sent to every task\n", file, quantity.FormatBytes(bytes))
	return nil
}
