package shellcmd

import (
	"regexp"
	"strconv"
)

// RankTag returns the prefix of a rank's lines in the log and the standard error of a script on several nodes.
func RankTag(rank int) string { return "[rank " + strconv.Itoa(rank) + "] " }

// RankDir returns the directory under which a report has a rank's version of a file, if a lower rank has
// returned another.
func RankDir(rank int) string { return "meshnode-rank-" + strconv.Itoa(rank) }

var rankDirPrefix = regexp.MustCompile(`^meshnode-rank-[0-9]+/`)

// WithoutRankDir returns the name that a file in a RankDir had on its rank, and any other name as it is.
func WithoutRankDir(name string) string { return rankDirPrefix.ReplaceAllString(name, "") }
