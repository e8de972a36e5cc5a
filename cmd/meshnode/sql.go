package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// maxQuery limits the text of a query.
const maxQuery = 1 << 20

// sqlOptions are the flags of sql. The module meshnode._sql.command gets them as JSON.
type sqlOptions struct {
	Query   string            `json:"query"`
	Tables  map[string]string `json:"tables"`
	Out     string            `json:"out"`
	Format  string            `json:"format"`
	JSON    bool              `json:"json"`
	Explain bool              `json:"explain"`
	Detach  bool              `json:"detach"`
	Attach  string            `json:"attach"`
	Name    string            `json:"name"`
	Require protocol.Require  `json:"require"`
	Split   int64             `json:"split"`

	tables []string
}

func newSQL(a *app) *cobra.Command {
	o := &sqlOptions{}
	cmd := a.define(command{
		use:   "sql [flags] QUERY|-",
		short: "Run an SQL query on CSV, JSON and Parquet files",
		details: `The query is in DuckDB's dialect, and names files by local paths, patterns and mesh:// URLs.
With -, it is read from standard input. Filters, groups and joins run on all nodes, and any
other query runs in one task. Ctrl-C cancels the job. See docs/reference/sql.md.

This machine needs the Python package "meshnode[sql]"; the other nodes need only Python.`,
		example: `meshnode sql "SELECT city, sum(total) FROM 'mesh://sales/*.parquet' GROUP BY city"
# Name the tables, and write the result to the shared tree.
meshnode sql --table v=visits.csv --table u=users.csv "FROM v JOIN u USING (id)" -o mesh://named.parquet
# Show how the query would run.
meshnode sql --explain - < report.sql`,
		args:  cobra.ArbitraryArgs, // see check
		json:  true,
		check: o.check,
		run:   o.run,
	})
	f := cmd.Flags()
	f.StringArrayVar(&o.tables, "table", nil, "let the query use a name for a file, a pattern or a directory: `NAME=PATH`")
	f.StringVarP(&o.Out, "out", "o", "", "write the result to a local or mesh:// `PATH`; with a final /, to a new directory")
	f.Var(flagvalue.Choice(&o.Format, "csv", "json", "parquet"), "format", "csv, json or parquet (default: a table, or what the name of --out says)")
	f.BoolVar(&o.Explain, "explain", false, "say on how many nodes the query would run, and why")
	f.BoolVar(&o.Detach, "detach", false, "print the job's ID and return at once")
	f.StringVar(&o.Attach, "attach", "", "wait for the query of an earlier `JOB`, and print or write its result")
	f.StringVar(&o.Name, "name", "sql", "the job's name")
	f.Var(flagvalue.Size(&o.Require.Memory), "memory", "memory to reserve for each task (default: its slots' share)")
	resourceFlags(f, &o.Require)
	for _, name := range []string{"gpus", "gpu-memory", "network"} { // DuckDB uses none of these
		f.Lookup(name).Hidden = true
	}
	f.Var(flagvalue.Size(&o.Split), "split", "bytes of files that one task reads (default: by the table and the mesh)")
	return cmd
}

func (o *sqlOptions) check(x *invocation) error {
	submitFlags := o.Out != "" || o.Explain || o.Detach
	switch {
	case len(x.args) > 1:
		return errors.New("the query must be one argument: put it in quotes")
	case (o.Attach == "") == (len(x.args) == 0):
		return errors.New("pass either a query or --attach")
	case o.Attach != "" && submitFlags:
		return errors.New("--attach cannot be combined with --out, --explain or --detach")
	case o.Format == "parquet" && o.Out == "":
		return errors.New("--format parquet needs --out")
	}
	o.Tables = map[string]string{}
	for _, table := range o.tables {
		name, path, _ := strings.Cut(table, "=")
		if name == "" || path == "" {
			return fmt.Errorf("--table must be NAME=PATH, not %q", table)
		}
		o.Tables[name] = path
	}
	return nil
}

func (o *sqlOptions) run(x *invocation) error {
	o.JSON = x.json
	if len(x.args) > 0 {
		o.Query = x.args[0]
	}
	if o.Query == "-" {
		text, err := io.ReadAll(io.LimitReader(x.in, maxQuery+1))
		if err != nil {
			return err
		} else if len(text) > maxQuery {
			return fmt.Errorf("the query is longer than %d bytes: put its values into a file that it reads", maxQuery)
		}
		o.Query = string(text)
	}
	// Without a node, the package starts a private one, which need not be sent any packages.
	if !x.IsUnused() || o.Detach || o.Attach != "" {
		if err := x.connect(); err != nil {
			return err
		}
	}
	self, selfErr := os.Executable()
	nodeDir, dirErr := x.Path()
	argument, err := json.Marshal(o)
	if err := errors.Join(selfErr, dirErr, err); err != nil {
		return err
	}
	interpreter, err := pyrun.Interpreter(cmp.Or(os.Getenv("VIRTUAL_ENV"), environmentOf(self)))
	if err != nil {
		return cause.WithHint(fmt.Errorf("SQL needs Python: %w", err), `install it, and then: pip install "meshnode[sql]"`)
	}
	dir, err := os.MkdirTemp("", "meshnode-sql-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	return pyrun.Call{
		Interpreter: interpreter, Module: "meshnode._sql.command", Dir: dir, Argument: string(argument),
		Env: []string{localapi.DirVariable + "=" + nodeDir, "MESHNODE_BIN=" + self}, Stdout: x.out, Stderr: x.stderr,
	}.Run(x.ctx)
}

// environmentOf returns the virtual environment into which a program is installed, or "".
func environmentOf(program string) string {
	prefix := filepath.Dir(filepath.Dir(program))
	if _, err := os.Stat(filepath.Join(prefix, "pyvenv.cfg")); err != nil {
		return ""
	}
	return prefix
}
