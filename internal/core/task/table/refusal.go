package table

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// sqlRemedy ends the messages about what the verbs cannot do.
const sqlRemedy = `for expressions, use meshnode sql "QUERY"`

// Err returns an error if the values that the Doubt knows of have more than one meaning. Unless the
// use is Compared, an error for a part of a column holds for the whole.
func (d *Doubt) Err() error {
	f := d.forms
	f.expandIntegers()
	if d.Use == Compared {
		if f.has(anyNumeric) && !f.has(anyWord) {
			return fmt.Errorf("column %q has only numbers or dates, but the condition compares it with a word: %s", d.Column, literalRemedy)
		}
		return nil
	}

	if d.Use != Ordered {
		if err := d.keyError(&f); err != nil {
			return err
		}
	}
	if d.orders() {
		return d.orderError(&f)
	}
	return nil
}

// keyError returns an error if a column with these forms may have one value in two spellings.
func (d *Doubt) keyError(f *forms) error {
	subject, name := fmt.Sprintf("column %q", d.Column), d.Column
	if d.Use == Matched {
		subject, name = "the join on "+d.Column, "COLUMN"
	}
	hasOddNumbers := f.has(oddExponent) && !f.has(anyWord)

	var cause, remedy string
	switch {
	case f.conflict(blanks, blanks), f.conflict(wordBlanks, wordBlanks):
		cause, remedy = "with and without blanks around them", "set "+option("trim: true")
	case f.conflict(dateMark, partialSecond):
		cause, remedy = "with several spellings of dates or times", "set "+typeOption(name, "timestamp")
	case hasOddNumbers, f.conflict(plusSign, exponentDigits):
		cause, remedy = "with several spellings of numbers, such as 1 and 1.0, or 7 and 007", "set "+typeOption(name, "number")
	case f.conflict(booleanCase, booleanCase):
		cause, remedy = "such as true and True", "set "+typeOption(name, "boolean")
	case f.conflict(accents, accents):
		cause, remedy = "whose accents are encoded in two ways", "convert them to Unicode NFC"
	default:
		return nil
	}
	return fmt.Errorf("%s has keys %s, which would not match: %s, or give the keys the type text to keep them apart",
		subject, cause, remedy)
}

// orderError returns an error if the default order of a column with these forms may not be that of its values.
func (d *Doubt) orderError(f *forms) error {
	var problem string
	switch {
	case d.local != "":
		problem = fmt.Sprintf("%.40q %s", d.local, misread(d.Column, d.local))
	case f.has(localFormat):
		problem = "it has numbers or dates such as 1,200 or 9:30 PM: give their format in " + typeOption(d.Column, "TYPE")
	case f.conflict(numberOrText, numberOrText) && d.word != "":
		problem = fmt.Sprintf("it has both numbers and text such as %.40q: %s", d.word, nullsRemedy(d.word))
	case f.conflict(numberOrText, numberOrText):
		problem = "it has both numbers and text: " + nullsRemedy("n/a")
	case f.conflict(dateMark, beforeZulu):
		problem = "it has several spellings of dates or times: set " + typeOption(d.Column, "timestamp")
	default:
		return nil
	}
	return fmt.Errorf("column %q cannot be ordered, because %s; to order it as text, write %q in a job file, or -k %s",
		d.Column, problem, d.Column+" text", shellword.Quote(d.Column+":t"))
}

// literalRemedy is for a condition whose value may be the mistake.
const literalRemedy = "write the condition's value as -1234.5 or 2024-12-31, without quotes"

// localDate matches the start of a date such as 31/12/2024 or 2024/12/31.
var localDate = regexp.MustCompile(`^\d{1,4}[-/.]\d\d?[-/.]\d{1,4}\b`)

// misread says why text is not read as a number or a date, and how to read it as one. The phrase begins with a verb.
func misread(column, text string) string {
	hasPoint := numberFormats["1,234.5"].MatchString(text)
	hasComma := numberFormats["1.234,5"].MatchString(text)
	switch {
	case decimal.Valid([]byte(text)):
		return "is a number: correct it"
	case decimal.Valid([]byte(strings.TrimSpace(text))):
		return "has blanks around it: set " + option("trim: true")
	case hasPoint && hasComma:
		return fmt.Sprintf(`has a thousands separator or a decimal comma: set %s, or "number 1.234,5"`, typeOption(column, `"number 1,234.5"`))
	case hasPoint:
		return fmt.Sprintf("has a thousands separator: set %s", typeOption(column, `"number 1,234.5"`))
	case hasComma:
		return fmt.Sprintf("has a decimal comma or points between thousands: set %s", typeOption(column, `"number 1.234,5"`))
	case localDate.MatchString(text), isWordyDate([]byte(text)):
		return "has another format of dates: " + dateRemedy(column, text)
	}
	if sign := currencySign.FindString(text); sign != "" && strings.ContainsAny(text, "0123456789") {
		return "has a currency sign: save the column as plain numbers, or use meshnode sql" + signRemedy(column, text, sign)
	}
	return "has an unknown form: correct it, or " + nullsRemedy(text)
}

var (
	currencySign = regexp.MustCompile(`\p{Sc}`)
	// datePart matches a number, or the short name of a month.
	datePart = regexp.MustCompile(`\d+|[A-Za-z]{3}`)
)

// signRemedy returns the end of a sentence that recommends SQL for a number with a currency sign.
func signRemedy(column, text, sign string) string {
	number := strings.TrimSpace(strings.Replace(text, sign, "", 1))
	if !decimal.Valid([]byte(number)) { // only the whole column shows what its commas mean
		return ", which names the conversion"
	}
	return fmt.Sprintf(" with replace(%q, '%s', '')::DOUBLE", column, sign)
}

// dateRemedy names the types that read a date such as 02.01.2024.
func dateRemedy(column, text string) string {
	var kinds []string
	for _, order := range []string{"DD MM YYYY", "MM DD YYYY", "YYYY MM DD", "DD MMM YYYY", "MMM DD YYYY"} {
		kind := dateType(text, order)
		cast, err := ParseCast(column, kind)
		if err != nil {
			continue
		}
		if _, err := cast.Convert([]byte(text)); err == nil {
			kinds = append(kinds, strconv.Quote(kind))
		}
	}
	switch len(kinds) {
	case 0:
		return "save them as 2024-12-31, or use meshnode sql with strptime"
	case 1:
		return "in a job file, set " + typeOption(column, kinds[0])
	}
	return fmt.Sprintf("in a job file, set %s, or %s", typeOption(column, kinds[0]), kinds[1])
}

// dateType returns the type of a date whose parts have an order such as "DD MM YYYY". A time of day may follow them.
func dateType(text, order string) string {
	parts := strings.Fields(order + " hh mm ss")
	format := datePart.ReplaceAllStringFunc(text, func(value string) string {
		if len(parts) > 0 {
			value, parts = parts[0], parts[1:]
		}
		return value
	})
	if strings.Contains(format, "hh") {
		return "timestamp " + format
	}
	return "date " + format
}

func nullsRemedy(word string) string {
	return "if it means null, set " + option(fmt.Sprintf("nulls: %.40q", word))
}

func typeOption(column, kind string) string {
	return option(fmt.Sprintf("types: {%q: %s}", column, kind))
}

// option returns an option of CSV as a job file has it.
func option(text string) string { return "format: {csv: {" + text + "}}" }

// notValue returns the error for a field that is not a value of a type.
func notValue(column string, field []byte, t Type) error {
	text := string(Unescape(new([]byte), field))
	return fmt.Errorf("column %q: %.40q is not %s, because it %s", column, text, t.describe(), misread(column, text))
}
