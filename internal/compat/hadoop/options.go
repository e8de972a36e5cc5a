package hadoop

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// option describes one option.
type option struct {
	name  string
	arg   string // the argument's name in the help; empty for a flag
	text  string
	parse parser
}

// paths is the argument of an option that takes all arguments up to the next option.
const paths = "PATH..."

// options returns the options of Hadoop Streaming, including the generic ones. Their parsers set r.
func (r *Request) options() []option {
	ignored := new(bool)
	return []option{
		{"input", paths, "files, directories, patterns (*, ?, [a-c], {a,b}) or CIDs to read; repeatable", list(&r.inputs)},
		{"output", "DIR", "new directory for part-00000, part-00001, ... and _SUCCESS", nonEmpty(&r.Output)},
		{"mapper", "COMMAND", "command that reads the lines of a split (default: IdentityMapper)", nonEmpty(&r.mapper)},
		{"combiner", "COMMAND", "command that shrinks a map task's sorted output", nonEmpty(&r.combiner)},
		{"reducer", "COMMAND", "command that reads the sorted lines of a partition; NONE for a map-only job; " +
			"aggregate to sum LongValueSum:KEY<TAB>NUMBER lines", nonEmpty(&r.reducer)},
		{"numReduceTasks", "N", "number of reduce tasks and output parts (default 1); 0 means -reducer NONE", r.setReduces},
		{"file", paths, "files to ship to every task's directory; repeatable", r.addFile},
		{"files", "PATH,...", "files to ship; PATH#NAME renames one", r.addFiles},
		{"cacheFile", "PATH#NAME", "file to ship under another name", r.addFile},
		{"partitioner", "CLASS", "HashPartitioner (the default) or KeyFieldBasedPartitioner",
			func(v string) error { return r.conf.define("mapreduce.job.partitioner.class=" + v) }},
		{"cmdenv", "NAME=VALUE", "environment variable for all programs; repeatable", r.addEnv},
		{"D", "KEY=VALUE", "job property, see below; repeatable", r.conf.define},
		{"jobconf", "KEY=VALUE", "deprecated form of -D", r.conf.define},
		{"inputformat", "CLASS", "only TextInputFormat is supported", class(ignored, "TextInputFormat")},
		{"outputformat", "CLASS", "only TextOutputFormat is supported", class(ignored, "TextOutputFormat")},
		{"io", "NAME", "only text is supported", class(ignored, "text")},
		{"verbose", "", "print the job before submitting it", flag(&r.Verbose)},
		{"safe", "", "copy the inputs to other nodes first, as in meshnode run", flag(&r.Safe)},
		{"network", "", "let the commands use the network on sandboxed nodes", flag(&r.network)},
		{"python-env", "ENV", "send Python packages, as in meshnode run", nonEmpty(&r.PythonEnv)},
		{"dir", "DIR", "the node's directory, as in other meshnode commands", nonEmpty(&r.Dir)},
		{"secret", "NAME", "secret to pass to all programs, as in meshnode run; repeatable", list(&r.secrets)},
		{"verify", "N", "accept a task's result only if N nodes agree on it", r.setVerify},
		{"spot-check", "PERCENT", "rerun a random share of the tasks, such as 5%, on other nodes", r.setSpotCheck},
		{"help", "", "print this help", flag(&r.Help)},
		{"h", "", "", flag(&r.Help)},
		{"info", "", "", flag(&r.Help)},
		{"lazyOutput", "", "", flag(ignored)}, // empty parts are written regardless
		{"debug", "", "", flag(ignored)},
	}
}

// refused gives the reason why an option is not supported.
var refused = map[string]string{
	"background":  "-output is written when the job ends; for background jobs, use meshnode run --detach",
	"libjars":     "programs must be commands, not Java classes",
	"inputreader": "records must be lines",
	"conf":        "name each property with -D",

	"archives": noArchives, "cacheArchive": noArchives, "mapdebug": noDebug, "reducedebug": noDebug,
	"fs": noCluster, "jt": noCluster, "dfs": noCluster, "cluster": noCluster,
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

func (r *Request) setSpotCheck(text string) (err error) {
	if r.policy.SpotCheck, err = quantity.ParsePercent(text); err != nil {
		return err
	}
	return r.policy.CheckVerification()
}

// Options returns the help text for the supported options.
func Options() string {
	var b strings.Builder
	for _, o := range new(Request).options() {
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
	for word := range strings.FieldsSeq(text) {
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
	for _, p := range new(conf).properties() {
		if p.text != "" {
			fmt.Fprintf(&b, "  %s\n      %s\n", strings.Fields(p.names)[0], p.text)
		}
	}
	return b.String()
}
