package parallel

import (
	"fmt"
	"regexp"
	"strconv"
)

var tagEscape = regexp.MustCompile(`\\([tnr]|[0-7]{1,3})`)

// ParseTag parses the value of --tagstring, which may contain \t, \n, \r and octal escapes.
func ParseTag(text string, syntax Syntax) (*Template, error) {
	var wrong error
	text = tagEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if s, ok := map[byte]string{'t': "\t", 'n': "\n", 'r': "\r"}[escape[1]]; ok {
			return s
		}
		code, err := strconv.ParseUint(escape[1:], 8, 8)
		if err != nil || code == 0 {
			wrong = fmt.Errorf(`%s is not supported: an octal escape must be between \1 and \377`, escape)
		}
		return string([]byte{byte(code)})
	})
	if wrong != nil {
		return nil, wrong
	}
	return Parse(text, syntax)
}
