package api

import (
	"fmt"
	"regexp"

	"github.com/meshnode/meshnode/protocol"
)

var labelPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._/-]*(=[!-+\--~]*)?$`)

// CheckLabel fails with ErrInput unless a label is NAME or NAME=VALUE. A name consists of letters,
// digits and . _ / -, and a value has no commas or spaces.
func CheckLabel(label string) error {
	if len(label) > protocol.MaxName {
		return fmt.Errorf("%w: the label %.32q... has %d bytes; the limit is %d", ErrInput, label, len(label), protocol.MaxName)
	}
	if !labelPattern.MatchString(label) {
		return fmt.Errorf("%w: %q is not a valid label; use NAME or NAME=VALUE, "+
			"with only letters, digits and . _ / - in the name, and no commas or spaces in the value", ErrInput, label)
	}
	return nil
}
