package slurm

import (
	"maps"
	"os"
	"slices"
	"strings"
)

// Option is an option of sbatch on the command line.
type Option struct {
	Name  string // the long form
	Value string
}

// Flag describes the syntax of an option.
type Flag struct {
	Name     string
	Short    string // "" if it has no short form
	Optional bool   // a value, if any, must follow an equals sign
}

// valueless lists the options that need no value.
var valueless = strings.Fields(`contiguous exclusive get-user-env hold ignore-pbs nice no-kill no-requeue overcommit oversubscribe
	parsable propagate quiet reboot requeue spread-job test-only use-min-nodes verbose wait`)

// Flags returns all options that a directive may have.
func Flags() []Flag {
	shorts := map[string]string{}
	for letter, name := range shortNames {
		shorts[name] = string(letter)
	}
	var flags []Flag
	for _, name := range knownNames() {
		flags = append(flags, Flag{Name: name, Short: shorts[name], Optional: slices.Contains(valueless, name)})
	}
	return flags
}

// knownNames returns the long names of all options.
func knownNames() []string {
	return slices.Concat(slices.Sorted(maps.Keys(options)), harmless)
}

// inputVariables maps the variables that sbatch reads to their options, as far as those have an effect.
var inputVariables = map[string]string{
	"SBATCH_ACCOUNT": "account", "SBATCH_ARRAY_INX": "array", "SBATCH_CONSTRAINT": "constraint", "SBATCH_CPUS_PER_GPU": "cpus-per-gpu",
	"SBATCH_ERROR": "error", "SBATCH_EXPORT": "export", "SBATCH_GPUS": "gpus", "SBATCH_GPUS_PER_NODE": "gpus-per-node",
	"SBATCH_GPUS_PER_TASK": "gpus-per-task", "SBATCH_GRES": "gres", "SBATCH_INPUT": "input", "SBATCH_JOB_NAME": "job-name",
	"SBATCH_MEM_PER_CPU": "mem-per-cpu", "SBATCH_MEM_PER_GPU": "mem-per-gpu", "SBATCH_MEM_PER_NODE": "mem",
	"SBATCH_OPEN_MODE": "open-mode", "SBATCH_OUTPUT": "output", "SBATCH_PARTITION": "partition", "SBATCH_QOS": "qos",
	"SBATCH_SIGNAL": "signal", "SBATCH_TIMELIMIT": "time",
}

// overrides returns the options that win over a script's directives, in ascending order of precedence.
func overrides(given []Option) (out []directive) {
	for _, variable := range slices.Sorted(maps.Keys(inputVariables)) {
		if value := os.Getenv(variable); value != "" {
			out = append(out, directive{name: inputVariables[variable], value: value, text: "$" + variable, source: fromEnvironment})
		}
	}
	for _, o := range given {
		text := strings.TrimSuffix("--"+o.Name+"="+o.Value, "=")
		out = append(out, directive{name: o.Name, value: o.Value, text: text, source: fromCommandLine})
	}
	return out
}
