package race

import (
	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// Behind a slow link, a second machine cannot speed up a cheap job on a local file, but it must not
// slow it down: the job may take linkTarget times as long as on one node, or linkSlack seconds more.
const (
	linkTarget = 1.15
	linkSlack  = 0.3
)

// linkRaces returns the races of --link. Their inputs are smaller on slower links.
func linkRaces(rate cluster.Rate) []race {
	mib := func(slow, medium, fast int) int {
		switch {
		case rate < 100*cluster.Mbit:
			return slow
		case rate < cluster.Gbit:
			return medium
		}
		return fast
	}
	return []race{
		{
			name: "lines", workload: "wc -l of %d MiB", size: mib(32, 64, 256), input: inputs.WriteCountedLines,
			ours: mesh(script(`"$MESHNODE" run --map 'exec:wc -l' --in "$IN" --out "$OUT"`)),
		},
		{
			name: "words", workload: "word count of %d MiB", size: mib(16, 64, 256), input: inputs.WriteWords,
			ours: mesh(script(wordsScript)),
		},
		{
			name: "sort", workload: "sort of %d MiB of random bytes, in lines of 100", size: mib(16, 64, 256),
			input: func(path string, mib int, seed uint64) (inputs.Check, error) {
				return inputs.WriteLines(path, mib<<20/inputs.LineBytes, seed, inputs.AnyBytes())
			},
			ours: mesh(script(sortScript)),
		},
		{
			name: "mapper", workload: "a mapper that costs 50 ms of CPU per MiB, on %d MiB; always with --scaling",
			size: mib(32, 64, 128), input: inputs.WriteCountedLines, cpuBound: true,
			ours: mesh(script(`"$MESHNODE" run --file "$BIN/burn" --map exec:./burn --in "$IN" --out "$OUT"`)),
		},
	}
}
