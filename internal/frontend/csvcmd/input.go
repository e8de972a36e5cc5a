// Package csvcmd builds the jobs of sort --csv and join --csv. Their inputs are CSV files with a
// header or Parquet files, and their result is CSV with a header.
//
// The package starts no goroutines, and reads only the start or footer of each input's first file.
package csvcmd

import (
	"strconv"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/frontend/schema"
)

// Table is an input whose columns are known.
type Table struct {
	source  api.StageSpec // writes its rows
	columns table.Schema
	comma   string
}

// Open finds the columns of inputs. If comma is empty, the separator of each file is detected.
func Open(list schema.Lister, inputs []string, comma string) (Table, error) {
	t := Table{source: api.StageSpec{Inputs: inputs, Text: true, TextOnly: true, CSV: true, SkipHidden: true}, comma: comma}
	isParquet, err := list.IsParquet(inputs)
	if err != nil {
		return t, err
	}
	if isParquet {
		t.columns, err = list.Parquet(inputs)
		t.source = flow.ReadParquet(t.source, t.columns, true)
		return t, err
	}
	layout, err := list.CSV(inputs, csvfile.Format{Comma: comma})
	if err != nil {
		return t, err
	}
	if err := list.CheckTotals(inputs, layout, nil); err != nil {
		return t, err
	}
	t.columns = table.NewSchema(layout.First...)
	t.comma = layout.Comma
	args := map[string]any{"header": true, "columns": layout.First, "comma": comma, "complete": true}
	t.source.Steps = []api.ProgramSpec{flow.Op("table-csv", args)}
	return t, table.CheckFields(len(t.columns))
}

// find returns the index of a column that is given by its name, or else by its number.
func find(columns table.Schema, text string) (int, error) {
	i, err := columns.Index(text)
	if err == nil {
		return i, nil
	}
	if n, notNumber := strconv.Atoi(text); notNumber == nil && n >= 1 && n <= len(columns) {
		return n - 1, nil
	}
	return i, err
}

// write returns the step that converts rows to CSV.
func write(columns table.Schema, comma, null string) api.ProgramSpec {
	return flow.Op("table-write", ops.WriteCSV{Names: columns.Names(), Comma: comma, Null: ops.RawString(null)})
}
