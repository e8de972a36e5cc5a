package csvcmd

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// Join returns the stages that join two tables. Each key is a list of columns, separated by commas,
// and so is j.Form. The result has the separator of the first table.
func Join(j flow.Joining, tables [2]Table, keys [2]string, broadcast bool) ([]api.StageSpec, error) {
	comma := cmp.Or(tables[0].comma, tables[1].comma)
	var inputs [2]table.JoinInput
	for i, t := range tables {
		name := path.Base(t.source.Inputs[0])
		fields, err := findAll(t.columns, keys[i])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		stem, _, _ := strings.Cut(name, ".")
		inputs[i], j.Sides[i].Source = table.JoinInput{Name: cmp.Or(stem, name), Schema: t.columns}, &t.source
		for _, field := range fields {
			inputs[i].Keys = append(inputs[i].Keys, t.columns[field].Name)
		}
	}
	oneSide := j.Only && j.How != "outer" // the other table would only add empty columns
	if oneSide && j.How == "right" {
		slices.Reverse(inputs[:])
		slices.Reverse(j.Sides[:])
		j.How = "left"
	}
	plan, err := table.PlanJoin(inputs, j.How)
	if err != nil {
		return nil, err
	}
	if n := len(inputs[0].Schema); oneSide {
		plan.Schema, plan.Result.Fields = plan.Schema[:n], plan.Result.Fields[:n]
	}
	stages := flow.JoinTables(j, plan, broadcast)
	columns := plan.Schema
	if j.Form != "" {
		fields, err := findAll(plan.Schema, j.Form)
		if err != nil {
			return nil, fmt.Errorf("--form: %w", err)
		}
		stages, columns = flow.Then(stages, flow.Op("table-select", ops.Select{Width: len(plan.Schema), Fields: fields})), nil
		for _, field := range fields {
			columns = append(columns, plan.Schema[field])
		}
	}
	return flow.Then(stages, write(columns, comma, j.Empty)), nil
}

// findAll returns the indexes of a list of columns. A name that contains a comma can only be alone.
func findAll(columns table.Schema, list string) (fields []int, err error) {
	if i, err := find(columns, list); err == nil {
		return []int{i}, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i, err := find(columns, name)
		if err != nil {
			return nil, err
		}
		fields = append(fields, i)
	}
	return fields, nil
}
