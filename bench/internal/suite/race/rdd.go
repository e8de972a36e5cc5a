package race

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// These match bench/rivals/rdd_race.py.
const (
	rankRounds = 10
	rankUnit   = 1_000_000
	rankFloor  = 150_000
	rankShare  = 85 // percent
)

// writeLinks writes lines of two page numbers. A page has ten links on average, and low numbers are
// the more common targets.
func writeLinks(path string, n int, seed uint64) (inputs.Check, error) {
	rng, pages := rand.New(rand.NewPCG(seed, 5)), max(1, n/10)
	links := map[int][]int{}
	err := inputs.WriteFile(path, n, func(line []byte, _ int) []byte {
		from, to := rng.IntN(pages), rng.IntN(1+rng.IntN(pages))
		links[from] = append(links[from], to)
		return fmt.Appendf(line, "%d %d\n", from, to)
	})
	want := map[string]int64{}
	for page, rank := range rankPages(links) {
		want[strconv.Itoa(page)] = rank
	}
	return inputs.CheckTotals(want, 1), err
}

// rankPages computes PageRank in integers. A page that receives nothing drops out, as in a join.
func rankPages(links map[int][]int) map[int]int64 {
	ranks := map[int]int64{}
	for page := range links {
		ranks[page] = rankUnit
	}
	for range rankRounds {
		totals := map[int]int64{}
		for page, rank := range ranks {
			for _, target := range links[page] {
				totals[target] += rank / int64(len(links[page]))
			}
		}
		for page, total := range totals {
			totals[page] = rankFloor + total*rankShare/100
		}
		ranks = totals
	}
	return ranks
}
