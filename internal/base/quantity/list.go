package quantity

import (
	"fmt"
	"strings"
)

// JoinUpTo joins the first limit texts and counts the others, as in "a, b and 3 more".
func JoinUpTo(texts []string, separator string, limit int) string {
	if len(texts) <= limit {
		return strings.Join(texts, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(texts[:limit], separator), len(texts)-limit)
}
