package ranks

import (
	"cmp"
	"fmt"
	"os"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// recordLost adds a report to the first rank's leftovers that names those of the other ranks. Their nodes keep
// none, and a fetch must not pass for complete.
func (a *attempt) recordLost() error {
	var lost []string
	for _, m := range a.members[1:] {
		if m.outcome != nil && len(m.outcome.Left) > 0 && len(lost) < maxNamed {
			lost = append(lost, fmt.Sprintf("%s of rank %d", a.listed(m.outcome.Left), m.rank))
		}
	}
	if len(lost) == 0 || a.leftovers == "" {
		return nil
	}
	file, err := os.OpenFile(a.leftovers, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = shellcmd.NewReportWriter(file).End(&shellcmd.Outcome{Seq: a.command.Seq, Left: lost})
	return cmp.Or(err, file.Close())
}
