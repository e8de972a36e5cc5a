package schema

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/split"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/table"
)

// tailBytes is how much of a file's end is searched for the label of a row of totals.
const tailBytes = 64 << 10

// CheckTotals fails if the first CSV file of the inputs ends with a row of totals; see table.Totals. The layout is that
// file's. Tested lists the columns of the job's conditions. A condition on the row's label, or on a column that it
// leaves empty, decides whether the row counts.
func (list Lister) CheckTotals(inputs []string, layout csvfile.Layout, tested []string) error {
	_, err := list.each(inputs, func(name string, data io.ReaderAt, size int64) (bool, error) {
		row, err := totalsRow(name, data, size, layout)
		if err != nil || row == nil {
			return size > 0, err
		}
		label := table.TotalsLabel(row)
		for i, column := range layout.First {
			isEmpty := i >= len(row) || strings.TrimSpace(row[i]) == ""
			isTested := slices.ContainsFunc(tested, func(name string) bool { return csvfile.SameName(name, column) })
			if isTested && (isEmpty || i == label) {
				return true, nil
			}
		}
		word := strings.TrimSpace(row[label])
		condition := fmt.Sprintf("%s != '%s'", layout.First[label], word)
		return true, fmt.Errorf("the last row, %q, has the sum of the others: remove it, or in a job file add where: %q", word, condition)
	})
	return err
}

// totalsRow returns the last row of a file if it is one of totals. It reads all of a large file only if its end suggests that.
func totalsRow(name string, data io.ReaderAt, size int64, layout csvfile.Layout) ([]string, error) {
	if size > tailBytes {
		tail, err := io.ReadAll(io.NewSectionReader(data, size-tailBytes, tailBytes))
		if err != nil || !table.MayEndWithTotals(tail) {
			return nil, err
		}
	}
	text, err := split.OpenText(name, io.NewSectionReader(data, 0, size))
	if err != nil {
		return nil, err
	}
	defer text.Close() // it is only read

	rows := csvfile.NewReader(text, layout.Dialect)
	var totals table.Totals
	for err = rows.SkipLines(layout.Line); err == nil; {
		var fields [][]byte
		if fields, err = rows.Next(); err == nil {
			totals.Add(toStrings(fields[:min(len(fields), len(layout.First))]))
		}
	}
	if _, isBadRow := errors.AsType[*csvfile.LineError](err); isBadRow {
		return nil, nil // the task that reads it reports it
	}
	if err != io.EOF {
		return nil, err
	}
	return totals.Row(), nil
}

func toStrings(fields [][]byte) []string {
	row := make([]string, len(fields))
	for i, field := range fields {
		row[i] = string(field)
	}
	return row
}
