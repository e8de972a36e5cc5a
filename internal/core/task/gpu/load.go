package gpu

import (
	"context"
	"strconv"
	"strings"
)

// Load is what all programs together use of a card.
type Load struct {
	Busy   float64 // the fraction of the last moments in which it ran a kernel
	Memory int64   // bytes; 0 if the card shares the system's memory
}

// Loads returns the load of the cards that nvidia-smi describes, by their ID. That leaves out MIG partitions.
func Loads(ctx context.Context) map[string]Load {
	// If one card has failed, nvidia-smi lists the others and exits with an error.
	text, _ := query(ctx, "--query-gpu=index,utilization.gpu,memory.used", "--format=csv,noheader,nounits")
	return parseLoads(text)
}

// parseLoads parses lines such as "0, 97, 20480", which have a percentage and MiB. Either may be "[N/A]".
func parseLoads(text string) map[string]Load {
	loads := map[string]Load{}
	for line := range strings.Lines(text) {
		fields := strings.Split(strings.TrimSpace(line), ", ")
		if len(fields) != 3 {
			continue
		}
		percent, err := strconv.ParseUint(fields[1], 10, 8)
		if err != nil {
			continue
		}
		mebibytes, _ := strconv.ParseUint(fields[2], 10, 24) // 0 if it is not a number
		loads[fields[0]] = Load{Busy: float64(min(percent, 100)) / 100, Memory: int64(mebibytes) << 20}
	}
	return loads
}
