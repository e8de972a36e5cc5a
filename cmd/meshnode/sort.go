package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// sortOptions are the flags of sort.
type sortOptions struct {
	filterOptions
	options    []string // the ordering options, as sort(1) arguments
	keys       []string
	separators []string
	flags      map[byte]*bool // the options without an argument, by letter
	record     int64
	fixed      sortkey.Fixed // set with --record-size
	zero       bool
	checkMode  string // the argument of --check, or "" to sort
	checkQuiet bool
}

func newSort(a *app) *cobra.Command {
	o := &sortOptions{}
	cmd := a.define(command{
		use:   "sort [flags] [FILE|CID|-]...",
		short: "Sort files on the mesh, as sort(1) does",
		long: `Sort the lines of all files on the mesh. The result is identical to that of GNU sort with
LC_ALL=C. A directory stands for all files under it, and compressed files are decompressed.
With no file, or with -, sort reads standard input. The result goes to standard output or
--out. Ctrl-C leaves the job running, except on a temporary node; collect its result with
meshnode job result. See docs/reference/programs.md for details.`,
		flagGroups: sortGroups,
		example: `# Sort by the second field, largest number first, then by the first field.
meshnode sort -t , -k 2,2nr -k 1,1 visits.csv -o sorted.csv
# Sort CSV with a header and quotes, by column names.
meshnode sort --csv -k amount:r -k city sales.csv
# Print the distinct lines of a directory of logs.
meshnode sort -u logs
# Sort the output of another program.
du -h | meshnode sort -h
# Sort into a directory of 20 parts.
meshnode sort --partitions 20 -o sorted big.txt
# Sort 100-byte records by their first 10 bytes.
meshnode sort --record-size 100 --key 0:10 records -o sorted`,
		args:     cobra.ArbitraryArgs,
		verbatim: true,
		check:    o.parse,
		run:      o.run,
	})
	o.addFlags(cmd)
	return cmd
}

func (o *sortOptions) run(x *invocation) error {
	name := location.Redact(o.inputs[0]) // runOver replaces "-" with a temporary file
	var disorder strings.Builder
	if o.checkMode != "" {
		x.out = &disorder
	}
	if err := o.runOver(x, o.record == 0 && !o.csv, o.plan); err != nil || disorder.Len() == 0 {
		return err
	}
	err := fmt.Errorf("%s:%s", name, strings.TrimSuffix(disorder.String(), "\n"))
	if o.checkMode != diagnoseFirst {
		return clierr.Printed(err)
	}
	return err
}

// sortFlags lists the ordering options of sort(1) that take no argument.
var sortFlags = []struct {
	letter     string
	name, text string
}{
	{"n", "numeric-sort", "compare decimal numbers"},
	{"g", "general-numeric-sort", "compare numbers in any notation, such as 1e3 or 0x1p4"},
	{"h", "human-numeric-sort", "compare sizes, such as 2K and 1G"},
	{"V", "version-sort", "compare version numbers within text"},
	{"r", "reverse", "reverse the order"},
	{"u", "unique", "print only the first of the lines with equal keys"},
	{"s", "stable", "keep lines with equal keys in input order"},
	{"b", "ignore-leading-blanks", "ignore blanks at the start of a key"},
	{"f", "ignore-case", "treat lowercase letters as uppercase"},
	{"d", "dictionary-order", "compare only blanks, letters and digits"},
	{"i", "ignore-nonprinting", "compare only printable characters"},
}

func (o *sortOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "output" { // the name in sort(1)
			name = "out"
		}
		return pflag.NormalizedName(name)
	})
	f.StringArrayVarP(&o.keys, "key", "k", nil, "sort key, as FIELD[.BYTE][OPTIONS][,FIELD[.BYTE][OPTIONS]]; repeatable")
	f.StringArrayVarP(&o.separators, "field-separator", "t", nil, "byte that separates fields (default: blanks)")
	f.BoolVar(&o.csv, "csv", false, "read CSV with a header, or Parquet, and write CSV; a key is COLUMN[:OPTIONS], and numbers sort by value")
	o.flags = map[byte]*bool{}
	for _, s := range sortFlags {
		o.flags[s.letter[0]] = f.BoolP(s.name, s.letter, false, s.text)
	}
	f.BoolVarP(&o.zero, "zero-terminated", "z", false, "lines end with NUL instead of a newline")
	f.BoolP("merge", "m", false, "merge sorted files; the result is the same as without -m")
	f.StringVarP(&o.checkMode, "check", "c", "", "do not sort; report the first line that is out of order and exit with status 1")
	f.Lookup("check").NoOptDefVal = diagnoseFirst
	f.BoolVarP(&o.checkQuiet, "check-quiet", "C", false, "like -c, but do not report the line")
	f.StringVarP(&o.Out.Path, "out", "o", "", "output file, local, mesh:/PATH or s3://; a new directory of parts with --partitions or a trailing /")
	f.Var(&o.partitions, "partitions", "number of parts that are sorted in parallel (default: auto, by input size and slots)")
	f.Var(flagvalue.Size(&o.record), "record-size", "sort binary records of this size by --key OFFSET:LENGTH")
	f.StringP("buffer-size", "S", "", "ignored; see --memory")
	f.StringArrayP("temporary-directory", "T", nil, "ignored; tasks spill to their node's directory")
	f.Int("parallel", 0, "ignored; see --partitions")
	f.Bool("help", false, "help for sort") // -h is an option of sort(1)
	o.commonFlags(cmd)
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return clierr.Usage(cmd, flagvalue.Explain(cmd, sortFlagError(err)))
	})
}

// diagnoseFirst is the default argument of --check, as in GNU sort.
const diagnoseFirst = "diagnose-first"

// sortFlagError explains why an option of sort(1) is not supported.
func sortFlagError(err error) error {
	option := flagvalue.Unknown(err)
	switch option {
	case "":
		return err
	case "--header":
		return errors.New("--header is not a sort option: --csv keeps the header on top, " +
			"and lets -k name a column, as in: meshnode sort --csv -k amount sales.csv")
	}
	if _, parsed := sortkey.Parse([]string{option}); parsed != nil {
		return parsed
	}
	return err
}

// parse validates the flags. Its errors are usage errors.
func (o *sortOptions) parse(x *invocation) error {

	if o.inputs = x.args; len(o.inputs) == 0 && !render.IsTerminal(x.in) {
		o.inputs = []string{input.Stdin}
	}
	if len(o.inputs) == 0 {
		return errors.New("no input: name files, directories or CIDs, or pipe data to standard input")
	}
	if at := slices.Index(o.inputs, input.Stdin); at >= 0 && slices.Contains(o.inputs[at+1:], input.Stdin) {
		return errors.New("standard input is named more than once, but can be read only once")
	}
	if err := o.parseCheck(x); err != nil {
		return err
	}
	if err := o.checkPartitions(x); err != nil {
		return err
	}
	o.Out.PartsIfSlash()
	if err := o.fill(x); err != nil {
		return err
	}
	if o.csv {
		return o.parseCSV(x)
	}
	if o.record > 0 {
		return o.parseRecord()
	}
	for _, s := range sortFlags {
		if *o.flags[s.letter[0]] {
			o.options = append(o.options, "-"+s.letter)
		}
	}
	for _, t := range o.separators {
		o.options = append(o.options, "-t", t)
	}
	for _, k := range o.keys {
		o.options = append(o.options, "-k", k)
	}
	_, err := sortkey.Parse(o.options)
	return err
}

// parseCheck validates -c and -C.
func (o *sortOptions) parseCheck(x *invocation) error {
	if o.checkQuiet {
		o.checkMode = "quiet"
	}
	switch {
	case o.checkMode == "" && !x.changed("check"):
		return nil
	case !slices.Contains([]string{diagnoseFirst, "quiet", "silent"}, o.checkMode):
		return fmt.Errorf("--check must be %s, quiet or silent, not %q", diagnoseFirst, o.checkMode)
	case len(o.inputs) > 1:
		return fmt.Errorf("-c checks one input, not %d", len(o.inputs))
	}
	for _, name := range []string{"out", "partitions", "record-size", "detach", "json"} {
		if x.changed(name) {
			return fmt.Errorf("-c cannot be combined with --%s", name)
		}
	}
	return nil
}

// parseRecord parses the key of binary records.
func (o *sortOptions) parseRecord() error {
	if o.zero {
		return errors.New("-z applies to lines and cannot be combined with --record-size")
	}
	for _, s := range sortFlags {
		if *o.flags[s.letter[0]] {
			return fmt.Errorf("-%s applies to lines and cannot be combined with --record-size", s.letter)
		}
	}
	if len(o.keys) != 1 || len(o.separators) > 0 {
		return errors.New("--record-size requires exactly one --key OFFSET:LENGTH, in bytes, and no -t")
	}
	offset, length, _ := strings.Cut(o.keys[0], ":")
	at, err := strconv.Atoi(offset)
	n, err2 := strconv.Atoi(length)
	if errors.Join(err, err2) != nil {
		return fmt.Errorf("with --record-size, --key must be OFFSET:LENGTH, such as 0:10, not %q", o.keys[0])
	}
	o.fixed = sortkey.Fixed{Size: int(min(o.record, sortkey.MaxSize+1)), Offset: at, Length: n}
	return o.fixed.Check()
}

// plan chooses the number of partitions and builds the stages.
func (o *sortOptions) plan(x *invocation) error {
	bytes, err := sizeOf(x.ctx, x.node, o.inputs)
	if err != nil {
		return err
	}
	if o.checkMode == "" {
		if err := o.choosePartitions(x, "sorting", bytes); err != nil {
			return err
		}
	}
	if o.Spec.Split > 0 && o.partitions.n > 1 && bytes/o.Spec.Split > protocol.MaxInputs {
		return cause.WithHint(fmt.Errorf("--split %d would create about %d splits of %s, but a sort allows at most %d",
			o.Spec.Split, bytes/o.Spec.Split, quantity.FormatBytes(bytes), protocol.MaxInputs),
			"omit --split to choose a size automatically")
	}
	s := flow.Sorting{
		Name: "sort", Source: node.StageSpec{Inputs: o.inputs, ZeroTerminated: o.zero}, Partitions: o.partitions.n, Bytes: bytes, Memory: o.Spec.Memory,
	}
	switch {
	case o.csv:
		o.Spec.Stages, err = o.csvStages(x.ctx, x.node, s)
	case o.checkMode != "":
		o.Spec.Stages = flow.CheckSorted(s, o.options)
	case o.record > 0:
		o.Spec.Stages, err = flow.SortFixed(s, o.fixed)
	default:
		o.Spec.Stages, err = flow.SortLines(s, o.options)
	}
	return err
}

// unpackedShare is the assumed compression ratio of a compressed file.
const unpackedShare = 4

// sizeOf estimates the total size of inputs.
func sizeOf(ctx context.Context, c *localapi.Client, inputs []string) (int64, error) {
	var sum int64
	for _, in := range inputs {
		var size int64
		var err error
		if name, shared := strings.CutPrefix(in, node.TreePrefix); shared {
			var files []node.FileInfo
			files, _, err = node.GlobTree(ctx, c.Tree(), name)
			for _, f := range files {
				size += unpackedSize(f.Path, f.Size)
			}
		} else if localapi.IsCID(in) {
			var id protocol.CID
			if id, err = protocol.ParseCID(in); err == nil {
				size, err = c.Size(ctx, id)
			}
		} else {
			size, err = sizeOfPath(in)
		}
		if err != nil {
			return 0, err
		}
		sum += size
	}
	return sum, nil
}

// sizeOfPath estimates the decompressed size of a file, or of all files under a directory.
func sizeOfPath(path string) (sum int64, err error) {
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return 0, err
	}
	err = filepath.WalkDir(path, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := os.Stat(path) // follow symbolic links
		if err != nil {
			return err
		}
		sum += unpackedSize(path, info.Size())
		return nil
	})
	return sum, err
}

// unpackedSize estimates the size of a file after decompression.
func unpackedSize(name string, size int64) int64 {
	if strings.HasSuffix(name, ".gz") || strings.HasSuffix(name, ".zst") {
		return size * unpackedShare
	}
	return size
}
