package submit

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestDataIsNamedInTheRecord(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		var s *Service
		clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
			store, replicas := jobtest.Storage(t, m)
			s = &Service{Cluster: m.Cluster, Store: store, Replicas: replicas, Content: jobtest.Content(m, store, replicas)}
		}})
		write := func(text string) string {
			path := filepath.Join(t.TempDir(), "file")
			jobtest.Must(t, os.WriteFile(path, []byte(text), 0o600))
			return path
		}
		hold := s.Store.Hold()
		defer hold.Release()
		build := func(spec api.JobSpec) (*protocol.Manifest, error) {
			b := s.newBuilder(hold, &spec, nil)
			defer b.upload.Close(nil)
			m, _, err := b.build(t.Context())
			return m, err
		}
		read := func(root protocol.CID) string {
			file, err := storage.NewFile(t.Context(), s.Store, root)
			jobtest.Must(t, err)
			data, err := io.ReadAll(file)
			jobtest.Must(t, err)
			return string(data)
		}

		texts := []string{"same", strings.Repeat("large", storage.ChunkSize), "same"}
		spec := jobtest.Spec(t, "f@1", "a\n")
		spec.Attached = true
		for _, text := range texts {
			spec.Data = append(spec.Data, write(text))
		}
		if _, err := build(spec); !errors.Is(err, api.ErrInput) {
			t.Errorf("without a record, got the error %v", err)
		}
		spec.Record = write("record\n")
		m, err := build(spec)
		jobtest.Must(t, err)
		lines := strings.Fields(read(m.Record))
		if len(lines) != 1+len(texts) || lines[0] != "record" {
			t.Fatalf("the record has the lines %q", lines)
		}
		for i, line := range lines[1:] {
			root, err := protocol.ParseCID(line)
			jobtest.Must(t, err)
			if !slices.Contains(m.Inputs, root) || read(root) != texts[i] {
				t.Errorf("entry %d is not an input with its file's content", i)
			}
		}
		large, _ := protocol.ParseCID(lines[2])
		if copied, _ := s.Store.Complete(t.Context(), large); copied {
			t.Error("the large file was copied")
		}
	})
}
