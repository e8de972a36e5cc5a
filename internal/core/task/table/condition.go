package table

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/decimal"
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
		"quote a value that has blanks, and list several conditions to require all of them; %s", text, sqlRemedy)
}

// Bind returns the condition for rows of the given schema.
func (c Condition) Bind(s Schema) (Condition, error) {
	column, field, err := s.Find(c.Column)
	if err != nil {
		return c, err
	}
	c.Field = field
	c.Values = slices.Clone(c.Values)
	for i, v := range c.Values {
		if v.bare && !v.Number {
			if err := s.refuseExpression(v.Text, c.Op); err != nil {
				return c, err
			}
		}
		ordersUntyped := column.Type == Untyped && c.orders()
		if ordersUntyped && v.malformed() {
			return c, fmt.Errorf("%s is neither a number such as -1234.5 nor a date such as 2024-12-31: to compare it as text, write '%[1]s'", v.Text)
		}
		if c.Values[i], err = v.as(column.Type); err != nil {
			return c, fmt.Errorf("column %q: %w", column.Name, err)
		}
		c.Untyped = column.Type == Untyped && c.ordersText() && looksNumeric([]byte(v.Text))
	}
	return c, nil
}

// malformed reports whether an unquoted literal looks like a number or a date, but is neither.
func (v Literal) malformed() bool {
	if !v.bare || v.Number {
		return false
	}
	text := []byte(v.Text)
	return looksNumeric(text) && !sortsAsText(text)
}

var (
	operator = regexp.MustCompile(`[-+*/%^|]+|::\w+`)
	// The functions of SQL that need no parentheses, and words that only an equality can mean as text.
	sqlFunction = regexp.MustCompile(`(?i)^(current_(date|time|timestamp)|localtime(stamp)?|sysdate)$`)
	relativeDay = regexp.MustCompile(`(?i)^(now|today|yesterday|tomorrow)$`)
)

// refuseExpression returns an error if an unquoted value reads as a column, or as arithmetic on
// columns, numbers and the current date.
func (s Schema) refuseExpression(text, op string) error {
	isColumn := func(name string) bool {
		return name != "" && slices.ContainsFunc(s, func(c Column) bool { return csvfile.SameName(c.Name, name) })
	}
	if isColumn(text) {
		return fmt.Errorf("%s is a column, but a condition compares with a value: if you mean the text, write '%[1]s'; %s", text, sqlRemedy)
	}
	computed := false
	for _, term := range operator.Split(text, -1) {
		switch {
		case isColumn(term), sqlFunction.MatchString(term), relativeDay.MatchString(term) && strings.ContainsAny(op, "<>"):
			computed = true
		case decimal.Valid([]byte(term)):
			computed = computed || strings.Contains(text, "*")
		case term != "":
			return nil
		}
	}
	if !computed {
		return nil
	}
	return fmt.Errorf("%s is an expression, but a condition compares with a value: if you mean the text, write '%[1]s'; %s", text, sqlRemedy)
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
	}
	text, ok := t.appendValue(nil, []byte(v.Text))
	if !ok || farDate.Match(text) {
		return v, fmt.Errorf("%.40q is not %s", v.Text, t.describe())
	}
	return Literal{Text: string(text)}, nil
}
