package streaming

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// options lists the options of Hadoop Streaming, including the generic ones.
var options = []option{
	{name: "input", arg: "PATH...", list: true, text: "files, directories, patterns (*, ?, [a-c], {a,b}) or CIDs to read; repeatable", parse: func(r *Request, v string) error {
		r.inputs = append(r.inputs, v)
		return nil
	}},
	{name: "output", arg: "DIR", text: "new directory for part-00000, part-00001, ... and _SUCCESS", parse: set(func(r *Request) *string { return &r.Output })},
	{name: "mapper", arg: "COMMAND", text: "command that reads the lines of a split (default: IdentityMapper)", parse: set(func(r *Request) *string { return &r.mapper })},
	{name: "combiner", arg: "COMMAND", text: "command that shrinks a map task's sorted output", parse: set(func(r *Request) *string { return &r.combiner })},
	{name: "reducer", arg: "COMMAND", text: "command that reads the sorted lines of a partition; NONE for a map-only job; aggregate to sum LongValueSum:KEY<TAB>NUMBER lines", parse: set(func(r *Request) *string { return &r.reducer })},
	{name: "numReduceTasks", arg: "N", text: "number of reduce tasks and output parts (default 1); 0 means -reducer NONE", parse: (*Request).setReduces},
	{name: "file", arg: "PATH...", list: true, text: "files to ship to every task's directory; repeatable", parse: func(r *Request, v string) error { return r.addFiles(v) }},
	{name: "files", arg: "PATH,...", text: "files to ship; PATH#NAME renames one", parse: func(r *Request, v string) error { return r.addFiles(strings.Split(v, ",")...) }},
	{name: "cacheFile", arg: "PATH#NAME", text: "file to ship under another name", parse: func(r *Request, v string) error { return r.addFiles(v) }},
	{name: "partitioner", arg: "CLASS", text: "HashPartitioner (the default) or KeyFieldBasedPartitioner", parse: func(r *Request, v string) error {
		return r.conf.define("mapreduce.job.partitioner.class=" + v)
	}},
	{name: "cmdenv", arg: "NAME=VALUE", text: "environment variable for all programs; repeatable", parse: (*Request).addEnv},
	{name: "D", arg: "KEY=VALUE", text: "job property, see below; repeatable", parse: func(r *Request, v string) error { return r.conf.define(v) }},
	{name: "jobconf", arg: "KEY=VALUE", text: "deprecated form of -D", parse: func(r *Request, v string) error { return r.conf.define(v) }},
	{name: "inputformat", arg: "CLASS", text: "only TextInputFormat is supported", parse: class("TextInputFormat")},
	{name: "outputformat", arg: "CLASS", text: "only TextOutputFormat is supported", parse: class("TextOutputFormat")},
	{name: "io", arg: "NAME", text: "only text is supported", parse: class("text")},
	{name: "verbose", text: "print the job before submitting it", parse: func(r *Request, _ string) error { r.Verbose = true; return nil }},
	{name: "safe", text: "copy the inputs to other nodes first, as in meshnode run", parse: func(r *Request, _ string) error { r.Safe = true; return nil }},
	{name: "network", text: "let the commands use the network on sandboxed nodes", parse: func(r *Request, _ string) error { r.network = true; return nil }},
	{name: "python-env", arg: "ENV", text: "send Python packages, as in meshnode run", parse: set(func(r *Request) *string { return &r.PythonEnv })},
	{name: "dir", arg: "DIR", text: "the node's directory, as in other meshnode commands", parse: set(func(r *Request) *string { return &r.Dir })},
	{name: "secret", arg: "NAME", text: "secret to pass to all programs, as in meshnode run; repeatable", parse: func(r *Request, v string) error {
		r.secrets = append(r.secrets, v)
		return nil
	}},
	{name: "verify", arg: "N", text: "accept a task's result only if N nodes agree on it", parse: (*Request).setVerify},
	{name: "spot-check", arg: "PERCENT", text: "rerun a random share of the tasks, such as 5%, on other nodes", parse: func(r *Request, v string) (err error) {
		if r.policy.SpotCheck, err = quantity.ParsePercent(v); err != nil {
			return err
		}
		return r.policy.CheckVerification()
	}},
	{name: "help", text: "print this help", parse: help}, {name: "h", parse: help}, {name: "info", parse: help},
	{name: "lazyOutput", parse: func(*Request, string) error { return nil }}, // empty parts are written regardless
	{name: "debug", parse: func(*Request, string) error { return nil }},
	{name: "background", refused: "-output is written when the job ends; for background jobs, use meshnode run --detach"},
	{name: "archives", refused: noArchives}, {name: "cacheArchive", refused: noArchives},
	{name: "libjars", refused: "programs must be commands, not Java classes"},
	{name: "inputreader", refused: "records must be lines"},
	{name: "mapdebug", refused: noDebug}, {name: "reducedebug", refused: noDebug},
	{name: "conf", refused: "name each property with -D"},
	{name: "fs", refused: noCluster}, {name: "jt", refused: noCluster}, {name: "dfs", refused: noCluster}, {name: "cluster", refused: noCluster},
}

const (
	noArchives = "ship its files one by one with -files, or have the command unpack a shipped archive"
	noDebug    = "use meshnode job logs and meshnode job explain to investigate failures"
	noCluster  = "the job runs on the mesh of the node in --dir"
)

func (r *Request) setVerify(text string) (err error) {
	if r.policy.Verify, err = strconv.Atoi(text); err != nil || r.policy.Verify == 0 {
		return fmt.Errorf("%.32q is not a number from 2 to %d", text, protocol.MaxVerify)
	}
	return r.policy.CheckVerification()
}

func help(r *Request, _ string) error {
	r.Help = true
	return nil
}

// Options returns the help text for the supported options.
func Options() string {
	var b strings.Builder
	for _, o := range options {
		if o.text != "" {
			for i, line := range wrapped(o.text, 58) {
				name := ""
				if i == 0 {
					name = strings.TrimSpace("-" + o.name + " " + o.arg)
				}
				fmt.Fprintf(&b, "  %-24s %s\n", name, line)
			}
		}
	}
	return b.String()
}

// wrapped breaks text between words into lines of at most width bytes.
func wrapped(text string, width int) []string {
	lines := []string{""}
	for _, word := range strings.Fields(text) {
		last := &lines[len(lines)-1]
		switch {
		case *last == "":
			*last = word
		case len(*last)+1+len(word) > width:
			lines = append(lines, word)
		default:
			*last += " " + word
		}
	}
	return lines
}

// Properties returns the help text for the supported properties.
func Properties() string {
	var b strings.Builder
	for _, p := range properties {
		if p.text != "" {
			fmt.Fprintf(&b, "  %s\n      %s\n", p.names[0], p.text)
		}
	}
	return b.String()
}
