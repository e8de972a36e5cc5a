package quantity

import (
	"fmt"
	"strconv"
	"strings"
)

// ParsePercent returns the share that a percentage such as "5%" stands for. It must be above 0 and
// at most 100. The sign is required, because "0.5" could mean either.
func ParsePercent(text string) (float64, error) {
	number, hasSign := strings.CutSuffix(text, "%")
	percent, err := strconv.ParseFloat(number, 64)
	share := percent / 100
	inRange := share > 0 && share <= 1
	if hasSign && err == nil && inRange {
		return share, nil
	}
	return 0, fmt.Errorf("%.32q is not a percentage above 0%% and up to 100%%, such as 5%%", text)
}

// FormatPercent reverses ParsePercent.
func FormatPercent(share float64) string { return strconv.FormatFloat(100*share, 'g', 6, 64) + "%" }
