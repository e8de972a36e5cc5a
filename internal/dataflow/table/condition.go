package table

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/dataflow/decimal"
)

// A value is quoted, with its quotes doubled, or has no blanks. That keeps "a = 1 or b = 2" from
// being read as a comparison with a long string.
const (
	valuePattern  = `'(?:[^']|'')*'|"(?:[^"]|"")*"|[^\s'",()<=>]+`
	columnPattern = `^\s*("[^"]+"|[^<=>"]+?)`
)

var (
	literal    = regexp.MustCompile(valuePattern)
	conditions = []*regexp.Regexp{
		regexp.MustCompile(columnPattern + `\s*(<=|>=|!=|<>|==|=|<|>)\s*(` + valuePattern + `)\s*$`),
		regexp.MustCompile(columnPattern + `\s+((?i:not\s+in|in))\s*\(((?:\s*(?:` + valuePattern + `)\s*,)*\s*(?:` + valuePattern + `))\s*\)\s*$`),
		regexp.MustCompile(columnPattern + `\s+((?i:is\s+null|is\s+not\s+null))()\s*$`),
	}
)

// ParseCondition parses a condition such as "amount >= 100". Bind must complete the result.
func ParseCondition(text string) (Condition, error) {
	for _, form := range conditions {
		m := form.FindStringSubmatch(text)
		if m == nil {
			continue
		}
		op := strings.NewReplacer("==", "=", "<>", "!=").Replace(strings.ToLower(strings.Join(strings.Fields(m[2]), " ")))
		c := Condition{Column: strings.Trim(m[1], `"`), Op: op}
		for _, v := range literal.FindAllString(m[3], -1) {
			if strings.EqualFold(v, "null") {
				return c, fmt.Errorf("no value equals null: write %s is null, or %[1]s is not null", c.Column)
			}
			one := Literal{Text: v, Number: decimal.Valid([]byte(v))}
			if quote := v[:1]; quote == "'" || quote == `"` {
				one.Text = strings.ReplaceAll(v[1:len(v)-1], quote+quote, quote)
			} else {
				one.bare = true
			}
			c.Values = append(c.Values, one)
		}
		return c, nil
	}
	return Condition{}, fmt.Errorf("%.60q is not a condition such as amount >= 100, city = 'New York', city in (Oslo, Rome) or city is not null: "+
		"quote a value that has blanks, and list several conditions to require all of them", text)
}

// Bind returns the condition for rows of the given schema.
func (c Condition) Bind(s Schema) (Condition, error) {
	column, field, err := s.Find(c.Column)
	if err != nil {
		return c, err
	}
	c.Field, c.Values = field, slices.Clone(c.Values)
	for i, v := range c.Values {
		if v.bare && !v.Number && slices.Contains(s.Names(), v.Text) {
			return c, fmt.Errorf("%s is a column, but a condition compares with a value: if you mean the text, write '%[1]s'", v.Text)
		}
		if text := []byte(v.Text); column.Type == Untyped && strings.ContainsAny(c.Op, "<>") && v.bare &&
			!v.Number && localNumber.Match(text) && !sortsAsText.Match(text) {
			return c, fmt.Errorf("%s is neither a number such as -1234.5 nor a date such as 2024-12-31: to compare it as text, write '%[1]s'", v.Text)
		}
		if c.Values[i], err = v.as(column.Type); err != nil {
			return c, fmt.Errorf("column %q: %w", column.Name, err)
		}
	}
	return c, nil
}

// literalLayouts lists the accepted layouts for a type. The first is the one that rows use.
var literalLayouts = map[Type][]string{
	Date:      {DateLayout},
	Time:      {TimeLayout, "15:04"},
	Timestamp: {TimestampLayout, DateLayout, "2006-01-02 15:04", "2006-01-02T" + TimeLayout, "2006-01-02T15:04", time.RFC3339Nano},
}

// as returns the literal as a column of the given type spells it.
func (v Literal) as(t Type) (Literal, error) {
	switch t {
	case Text:
		return v, nil
	case Untyped:
		_, v.Instant = parseInstant([]byte(v.Text))
		v.Boolean = v.bare && (strings.EqualFold(v.Text, "true") || strings.EqualFold(v.Text, "false"))
		return v, nil
	case Number:
		if _, ok := decimal.AppendKey(nil, []byte(v.Text)); ok {
			return Literal{Text: v.Text, Number: true}, nil
		}
		return v, fmt.Errorf("%.40q is not a number", v.Text)
	case Boolean:
		if lower := strings.ToLower(v.Text); lower == "true" || lower == "false" {
			return Literal{Text: lower}, nil
		}
		return v, fmt.Errorf("%.40q is neither true nor false", v.Text)
	}
	layouts := literalLayouts[t]
	for _, layout := range layouts {
		if at, err := time.Parse(layout, v.Text); err == nil {
			return Literal{Text: at.UTC().Format(layouts[0])}, nil
		}
	}
	return v, fmt.Errorf("%.40q is not a %s such as '%s'", v.Text, t, time.Date(2024, 12, 31, 23, 59, 0, 0, time.UTC).Format(layouts[0]))
}
