package hadoop

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meshnode/meshnode/protocol"
)

// conf holds the job properties that are set with -D.
type conf struct {
	set     map[string]string // all properties that were given
	reduces int
	name    string

	mapSeparator, reduceSeparator string
	mapKeyFields                  int
	keySeparator                  string // between the fields of a key
	fieldPartitioner              bool
	partitionOptions              string
	partitionFields               *int // num.key.fields.for.partition, which overrides partitionOptions
	fieldComparator               bool
	comparatorOptions             string

	timeout   time.Duration
	idle      time.Duration
	memory    int64
	split     int64
	mayFail   bool // ignore a nonzero exit status
	recursive bool // read subdirectories of input directories
}

// property is a supported property, with its current and deprecated names.
type property struct {
	names string // separated by spaces
	text  string
	parse parser
}

// spacedKey matches the start of a key option that is written as "-k 1,1".
var spacedKey = regexp.MustCompile(`-k\s+`)

// properties returns the supported properties, whose parsers set c.
func (c *conf) properties() []property {
	memory := number(1, func(n int) { c.memory = max(c.memory, int64(n)<<20) })
	return []property{
		{"mapreduce.job.name mapred.job.name", "name of the job", each(func(v string) { c.name = v })},
		{"mapreduce.job.reduces mapred.reduce.tasks", "same as -numReduceTasks", number(0, func(n int) { c.reduces = n })},
		{"stream.map.output.field.separator", "separator of the fields in mapper output (default: tab)", separator(&c.mapSeparator)},
		{"stream.num.map.output.key.fields", "number of leading fields that form the key (default 1)",
			number(1, func(n int) { c.mapKeyFields = n })},
		{"stream.reduce.input.field.separator", "separator of key and value in reducer input (default: tab)", separator(&c.reduceSeparator)},
		{"mapreduce.map.output.key.field.separator map.output.key.field.separator",
			"separator of the fields within a key, for the two classes below (default: tab)", separator(&c.keySeparator)},
		{"mapreduce.job.partitioner.class mapred.partitioner.class", "same as -partitioner",
			class(&c.fieldPartitioner, "KeyFieldBasedPartitioner", "HashPartitioner")},
		{"mapreduce.partition.keypartitioner.options mapred.text.key.partitioner.options",
			"fields that KeyFieldBasedPartitioner uses, such as -k1,2",
			each(func(v string) { c.partitionOptions = spacedKey.ReplaceAllString(v, "-k") })},
		{"num.key.fields.for.partition", "number of leading key fields that KeyFieldBasedPartitioner uses; overrides its options",
			number(0, func(n int) { c.partitionFields = &n })},
		{"mapreduce.job.output.key.comparator.class mapred.output.key.comparator.class",
			"KeyFieldBasedComparator, to sort by the options below", class(&c.fieldComparator, "KeyFieldBasedComparator")},
		{"mapreduce.partition.keycomparator.options mapred.text.key.comparator.options",
			"sort options for KeyFieldBasedComparator, such as -k1,1 -k2,2nr", each(func(v string) { c.comparatorOptions = v })},
		{"mapreduce.task.timeout mapred.task.timeout", "milliseconds that a program may go without reading or writing; 0 for no limit",
			number(0, func(n int) { c.idle, c.timeout = time.Duration(n)*time.Millisecond, protocol.RunFor })},
		{"mapreduce.map.memory.mb mapred.job.map.memory.mb",
			"memory limit of a task in MiB; the larger of this and mapreduce.reduce.memory.mb applies (default 1024)", memory},
		{"mapreduce.reduce.memory.mb mapred.job.reduce.memory.mb", "", memory},
		{"mapreduce.input.fileinputformat.split.maxsize mapred.max.split.size",
			"maximum size of a split in bytes (default: by input size and slots)", number(1, func(n int) { c.split = int64(n) })},
		{"mapreduce.input.fileinputformat.input.dir.recursive mapred.input.dir.recursive",
			"true to read subdirectories of input directories", boolean(func(b bool) { c.recursive = b })},
		{"stream.non.zero.exit.is.failure", "false to ignore the exit status of programs", boolean(func(b bool) { c.mayFail = !b })},

		// These properties are accepted only with the value that matches meshnode's behavior.
		{"stream.reduce.output.field.separator stream.map.input.field.separator", "", only("\t")},
		{"mapreduce.output.textoutputformat.separator mapred.textoutputformat.separator", "", only("\t")},
		{"stream.map.input.ignoreKey", "", only("true")},
		{"stream.map.input stream.map.output stream.reduce.input stream.reduce.output", "", only("text")},
		{"mapreduce.output.fileoutputformat.compress mapred.output.compress", "", only("false")},
	}
}

// parserOf returns the parser of a property, or nil if it is not supported.
func (c *conf) parserOf(name string) parser {
	for _, p := range c.properties() {
		if slices.Contains(strings.Fields(p.names), name) {
			return p.parse
		}
	}
	return nil
}

// hadoopPrefixes are the prefixes of properties that may have an effect in Hadoop.
var hadoopPrefixes = []string{"mapreduce.", "mapred.", "stream.", "map.", "io.", "yarn.", "dfs.", "fs."}

// define applies KEY=VALUE.
func (c *conf) define(text string) error {
	name, value, ok := strings.Cut(text, "=")
	if name = strings.TrimSpace(name); !ok || name == "" {
		return fmt.Errorf("-D takes KEY=VALUE, not %q", text)
	}
	c.set[name] = value
	if parse := c.parserOf(name); parse != nil {
		if err := parse(value); err != nil {
			return fmt.Errorf("-D %s: %w", text, err)
		}
	}
	return nil
}

// check validates the properties, and adds notes about those that are ignored.
func (c *conf) check(r *Request) error {
	if c.reduces > protocol.MaxPartitions {
		return fmt.Errorf("%d reduce tasks requested, but at most %d are supported", c.reduces, protocol.MaxPartitions)
	}
	for _, name := range slices.Sorted(maps.Keys(c.set)) {
		if c.parserOf(name) == nil && slices.ContainsFunc(hadoopPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			r.note("-D %s is ignored, except that programs see it as %s", name, variable(name))
		}
	}
	if c.comparatorOptions != "" && !c.fieldComparator {
		r.note("the comparator's options are ignored without " +
			"-D mapreduce.job.output.key.comparator.class=org.apache.hadoop.mapreduce.lib.partition.KeyFieldBasedComparator, as in Hadoop")
		c.comparatorOptions = ""
	}
	if n := c.partitionFields; n != nil {
		c.partitionOptions = ""
		if *n > 0 {
			c.partitionOptions = fmt.Sprintf("-k1,%d", *n)
		}
	}
	if c.partitionOptions != "" && !c.fieldPartitioner {
		r.note("the partitioner's options and num.key.fields.for.partition are ignored without " +
			"-partitioner org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner, as in Hadoop")
		c.partitionOptions = ""
	}
	return nil
}

func (r *Request) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// variable returns the name of the environment variable for a property.
func variable(name string) string {
	return strings.Map(func(c rune) rune {
		if c < utf8.RuneSelf && (unicode.IsLetter(c) || unicode.IsDigit(c)) {
			return c
		}
		return '_'
	}, name)
}
