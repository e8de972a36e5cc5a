package shellcmd

import (
	"regexp"
	"strconv"

	"github.com/meshnode/meshnode/protocol"
)

// RankTag returns the prefix of a rank's lines in the log and the standard error of a script on several nodes.
func RankTag(rank int) string { return "[rank " + strconv.Itoa(rank) + "] " }

// RankDir returns the directory under which a report has a rank's version of a file, if a lower rank has
// returned another.
func RankDir(rank int) string { return "meshnode-rank-" + strconv.Itoa(rank) }

var rankDirPrefix = regexp.MustCompile(`^meshnode-rank-[0-9]+/`)

// WithoutRankDir returns the name that a file in a RankDir had on its rank, and any other name as it is.
func WithoutRankDir(name string) string { return rankDirPrefix.ReplaceAllString(name, "") }

// Blame says what the Outcome of a script on several nodes describes.
type Blame uint8

// The blames. Reports store their numbers.
const (
	BlameUnknown Blame = iota // an earlier release wrote the report, or the report was not read
	BlameScript               // the script as a whole
	BlameRank                 // the rank that failed first, which Outcome.Reason names with its node
)

// NamesNode reports whether the reason for a script's failure names a node. If the blame is unknown, it assumes
// so wherever several ranks run the script.
func (b Blame) NamesNode(r protocol.Ranks) bool {
	if b == BlameUnknown {
		return r.Nodes > 1 && !r.FirstOnly
	}
	return b == BlameRank
}
