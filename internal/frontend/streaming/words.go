package streaming

import (
	"fmt"
	"slices"
	"strings"
)

// words cuts a command as StreamUtil.splitArgs does: at spaces, outside of quotes,
// which themselves end a word; nothing in it has another meaning.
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

// quoted is a word that a shell takes as it is.
func quoted(word string) string {
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// shell is the command for sh that runs the words as Hadoop does: a file that is
// shipped is found by its name, and may be executed whatever its mode was.
func (r *Request) shell(command, phase string) (string, error) {
	w := words(command)
	if len(w) == 0 {
		return "", fmt.Errorf("the %s %q names no command", phase, command)
	}
	for _, word := range w {
		if slices.Contains([]string{"|", "||", "&&", ">", ">>", "<", ";"}, word) {
			r.note("the %s gets %s as an argument, as in Hadoop, where no shell reads commands; for what a shell makes of it: bash -c '...'", phase, word)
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

// exports set what differs from task to task, by the names that Hadoop has for it.
// What is not known here, such as the number of the attempt, is not set.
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
		text += `[ -z "${MESHNODE_INPUT+x}" ] || export mapreduce_map_input_file="$MESHNODE_INPUT" mapreduce_map_input_start="$MESHNODE_INPUT_START" mapreduce_map_input_length="$MESHNODE_INPUT_LENGTH" map_input_file="$MESHNODE_INPUT" map_input_start="$MESHNODE_INPUT_START" map_input_length="$MESHNODE_INPUT_LENGTH"
`
	}
	return text
}

// Phases of a job, as its programs are called.
const (
	phaseMap     = "mapper"
	phaseCombine = "combiner"
	phaseReduce  = "reducer"
)
