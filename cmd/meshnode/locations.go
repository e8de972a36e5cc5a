package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/remote"
)

// The URL schemes that a kind of parameter accepts.
var (
	onlyLocal   []string
	localOrTree = []string{"mesh"}
	download    = []string{location.HTTPS, location.HTTP, location.S3}
	anyInput    = append(slices.Clip(download), "mesh")
	upload      = []string{location.S3}
	anyOutput   = []string{location.S3, "mesh"}
	sqlLocation = []string{"mesh", "file"}
)

// fileParameter is a part of a command line that names inputs or outputs.
type fileParameter struct {
	commands string // separated by commas; "fs put" also stands for its short form
	flags    string // separated by spaces
	args     func(cmd *cobra.Command, args []string) []string
	schemes  []string
	// explainsTree means that the command refuses mesh:/PATH itself, with better advice.
	explainsTree bool
}

// fileParameters lists every flag and argument that names a file. The arguments of each and of scripts
// are text, and job files and meshnode streaming check their own names.
var fileParameters = []fileParameter{
	{commands: "add,car import,mount", args: allArgs, schemes: onlyLocal},
	{commands: "car export", flags: "output", schemes: onlyLocal, explainsTree: true},
	{commands: "demo", flags: "in", schemes: onlyLocal},
	{commands: "each", flags: "arg-file joblog python-env results transferfile trc wd workdir", schemes: onlyLocal},
	{commands: "each,shell,submit", flags: "return", schemes: onlyLocal, explainsTree: true},
	{commands: "submit", flags: "checkpoint", schemes: onlyLocal},
	{commands: "fs cp,fs ln,fs mkdir,fs mv", args: allArgs, schemes: localOrTree},
	{commands: "fs get,get", args: firstArg, schemes: localOrTree},
	{commands: "fs get,get", args: laterArgs, schemes: upload},
	{commands: "get", flags: "output", schemes: upload},
	{commands: "fs put", args: sourceArgs, schemes: download},
	{commands: "fs put", args: lastArg, schemes: localOrTree},
	{commands: "invite", flags: "binary remote-dir", schemes: onlyLocal},
	{commands: "job result", flags: "files out", schemes: anyOutput},
	{commands: "job retry,run", flags: "file", schemes: download},
	{commands: "job retry", args: laterArgs, schemes: onlyLocal},
	{commands: "job shell", flags: "out", schemes: onlyLocal},
	{commands: "join,run,sort", args: allArgs, schemes: anyInput},
	{commands: "join,run,sort", flags: "out", schemes: anyOutput},
	{commands: "kv put,secret set", flags: "file", schemes: onlyLocal},
	{commands: "run", flags: "in", schemes: anyInput},
	{commands: "run", flags: "combine job map python-env reduce", schemes: onlyLocal},
	{commands: "service install,start", flags: "ipfs-swarm-key join-file log-file sandbox-read sandbox-write", schemes: onlyLocal},
	{commands: "sql", flags: "out", schemes: sqlLocation},
	{commands: "shell", flags: "python-env", schemes: onlyLocal},
	{commands: "each,shell,submit", flags: "file", schemes: anyInput},
	{commands: "submit", flags: "python-env", args: scriptArg, schemes: onlyLocal},
}

// These select arguments. The command has checked their number.
func allArgs(_ *cobra.Command, args []string) []string    { return args }
func firstArg(_ *cobra.Command, args []string) []string   { return args[:1] }
func laterArgs(_ *cobra.Command, args []string) []string  { return args[1:] }
func sourceArgs(_ *cobra.Command, args []string) []string { return args[:len(args)-1] }
func lastArg(_ *cobra.Command, args []string) []string    { return args[len(args)-1:] }

func scriptArg(cmd *cobra.Command, args []string) []string {
	if cmd.ArgsLenAtDash() == 0 {
		return nil
	}
	return args[:1]
}

// checkLocations refuses a URL that a command would take for a local path.
func checkLocations(cmd *cobra.Command, args []string) error {
	for _, p := range fileParameters {
		if !p.appliesTo(cmd) {
			continue
		}
		for flag := range strings.FieldsSeq(p.flags) {
			if err := checkEach(flagValues(cmd, flag), p.check); err != nil {
				return fmt.Errorf("--%s: %w", flag, err)
			}
		}
		if p.args == nil {
			continue
		}
		if err := checkEach(p.args(cmd, args), p.check); err != nil {
			return err
		}
	}
	return nil
}

func (p fileParameter) appliesTo(cmd *cobra.Command) bool {
	_, name, _ := strings.Cut(cmd.CommandPath(), " ")
	commands := strings.Split(p.commands, ",")
	return slices.Contains(commands, name) || slices.Contains(commands, "fs "+name)
}

func (p fileParameter) check(name string) error {
	if isTreePath(name) && !p.explainsTree && !slices.Contains(p.schemes, "mesh") {
		return fmt.Errorf("%q: paths in the shared tree are not supported here; use a local path", name)
	}
	err := location.Check(name, p.schemes...)
	if id, isContent := resolve.CIDWithPath(name); err != nil && isContent {
		return resolve.PathError(name, id)
	}
	if malformed := remote.Check(name); err == nil && malformed != nil {
		return fmt.Errorf("%q: %w", location.Redact(name), malformed)
	}
	return err
}

// addRoleFlag adds --instance-role to the commands at and below cmd that accept s3:// URLs.
func addRoleFlag(cmd *cobra.Command, value *bool) {
	takesS3 := func(p fileParameter) bool { return p.appliesTo(cmd) && slices.Contains(p.schemes, location.S3) }
	if slices.ContainsFunc(fileParameters, takesS3) {
		cmd.Flags().BoolVar(value, "instance-role", false, "for s3://, take the credentials from this cloud machine's metadata service")
	}
	for _, child := range cmd.Commands() {
		addRoleFlag(child, value)
	}
}

// isTreePath reports whether a name is mesh:/PATH. A local directory named "mesh:" takes precedence.
func isTreePath(name string) bool {
	return strings.HasPrefix(name, api.TreePrefix+"/") && pathcheck.Exists(api.TreePrefix) != nil
}

// flagValues returns the file names that a flag holds.
func flagValues(cmd *cobra.Command, name string) []string {
	flag := cmd.Flags().Lookup(name)
	if flag == nil {
		return nil
	}
	switch v := flag.Value.(type) {
	case pflag.SliceValue:
		return v.GetSlice()
	case *inputFlag:
		return *v.inputs
	}
	if name == "joblog" {
		return []string{strings.TrimPrefix(flag.Value.String(), "+")}
	}
	return []string{flag.Value.String()}
}
