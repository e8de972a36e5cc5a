package submit

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// CutFunc divides inputs into splits, as storage.CutInputs does.
type CutFunc func(context.Context, storage.Getter, storage.Putter, []storage.Source, storage.Cut) (protocol.CID, protocol.SplitTable, error)

// A ParquetCutter is a CutFunc for the inputs of a scan of Parquet files.
type ParquetCutter func(
	context.Context, *ops.ParquetScan, storage.Getter, storage.Putter, []storage.Source, storage.Cut,
) (protocol.CID, protocol.SplitTable, error)

// Cutter returns the function that divides the inputs of a stage as its first step will read them. Stages with equal
// inputs, cuts and keys get equal splits. Without a ParquetCutter, that function refuses Parquet.
func Cutter(s *api.StageSpec, parquet ParquetCutter) (cut CutFunc, key string) {
	if len(s.Steps) == 0 || s.Steps[0].Kind != protocol.Builtin {
		return storage.CutInputs, ""
	}
	if format, isCSV := ops.CSVFormat(s.Steps[0].Func, []byte(s.Steps[0].Args)); isCSV {
		return func(
			ctx context.Context, g storage.Getter, p storage.Putter, inputs []storage.Source, cut storage.Cut,
		) (protocol.CID, protocol.SplitTable, error) {
			cut.CSV = &format
			return storage.CutInputs(ctx, g, p, inputs, cut)
		}, fmt.Sprintf("%#v", format)
	}
	if s.Steps[0].Func != ops.ParquetOp {
		return storage.CutInputs, ""
	}
	return func(
		ctx context.Context, g storage.Getter, p storage.Putter, inputs []storage.Source, cut storage.Cut,
	) (protocol.CID, protocol.SplitTable, error) {
		if parquet == nil {
			return "", protocol.SplitTable{}, fmt.Errorf("%w: %w; submit the job on another node", api.ErrInput, ops.ErrNoParquet)
		}
		var scan ops.ParquetScan
		if err := json.Unmarshal([]byte(s.Steps[0].Args), &scan); err != nil {
			return "", protocol.SplitTable{}, err
		}
		return parquet(ctx, &scan, g, p, inputs, cut)
	}, string(s.Steps[0].Args)
}
