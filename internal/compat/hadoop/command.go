package hadoop

import (
	"fmt"
	"slices"
	"strings"
)

// words splits a command as Hadoop's StreamUtil.splitArgs does: at spaces outside of quotes. A
// quote also ends a word. No other character is special.
func words(command string) []string {
	var out []string
	var quote byte
	start := 0
	for i := 0; i <= len(command); i++ {
		ends := i == len(command)
		if !ends {
			switch c := command[i]; {
			case quote == 0 && (c == '\'' || c == '"'):
				quote, ends = c, true
			case quote != 0 && c == quote:
				quote, ends = 0, true
			case quote == 0 && c == ' ':
				ends = true
			}
		}
		if ends {
			if i > start {
				out = append(out, command[start:i])
			}
			start = i + 1
		}
	}
	return out
}

// quoted quotes a word for the shell.
func quoted(word string) string {
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// shell returns a sh script that runs the command as Hadoop does. A shipped file is found by its
// name, and is executable regardless of its original mode.
func (r *Request) shell(command, phase string) (string, error) {
	w := words(command)
	if len(w) == 0 {
		return "", fmt.Errorf("the %s %q is empty", phase, command)
	}
	for _, word := range w {
		if slices.Contains([]string{"|", "||", "&&", ">", ">>", "<", ";"}, word) {
			r.note("the %s gets %s as an argument, because Hadoop runs commands without a shell; for shell syntax, use bash -c '...'", phase, word)
			break
		}
	}
	var b strings.Builder
	b.WriteString(r.exports(phase))
	first := strings.TrimPrefix(w[0], "./")
	if r.ships(first) {
		fmt.Fprintf(&b, "chmod +x %s\n", quoted("./"+first))
	}
	b.WriteString("PATH=.:$PATH")
	for _, word := range w {
		b.WriteString(" " + quoted(word))
	}
	if r.conf.mayFail {
		b.WriteString(" || :")
	}
	return b.String(), nil
}

// exports returns shell code that sets the per-task variables under Hadoop's names. Values that
// have no equivalent here, such as the attempt number, are not set.
func (r *Request) exports(phase string) string {
	letter, isMap := "m", "true"
	if phase == phaseReduce {
		letter, isMap = "r", "false"
	}
	text := `i=${MESHNODE_TASK#*/}
export mapreduce_job_id="$MESHNODE_JOB" mapreduce_task_partition="$i" mapreduce_task_ismap=` + isMap + `
export mapreduce_task_id="task_${MESHNODE_JOB}_` + letter + `_$(printf %06d "$i")"
export mapred_job_id="$mapreduce_job_id" mapred_task_partition="$i" mapred_task_is_map=` + isMap + ` mapred_tip_id="$mapreduce_task_id"
`
	if phase == phaseMap {
		text += `[ -z "${MESHNODE_INPUT+x}" ] || export mapreduce_map_input_file="$MESHNODE_INPUT" ` +
			`mapreduce_map_input_start="$MESHNODE_INPUT_START" mapreduce_map_input_length="$MESHNODE_INPUT_LENGTH" ` +
			`map_input_file="$MESHNODE_INPUT" map_input_start="$MESHNODE_INPUT_START" map_input_length="$MESHNODE_INPUT_LENGTH"
`
	}
	return text
}

// Phases of a job, named after their programs.
const (
	phaseMap     = "mapper"
	phaseCombine = "combiner"
	phaseReduce  = "reducer"
)
