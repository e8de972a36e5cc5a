// Package tables is the feature with which a node reads Parquet files, and accepts jobs that have any.
package tables

import (
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/feature/tables/rowgroups"
)

// Feature returns the feature.
func Feature() core.Feature {
	return core.Feature{CutParquet: rowgroups.Cut, ReadParquet: rowgroups.Read}
}
