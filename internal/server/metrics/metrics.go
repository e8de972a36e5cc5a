// Package metrics writes what a node counts in the text form that Prometheus and most
// other monitoring reads. Names follow Prometheus' conventions: a unit at the end, and
// _total for what only grows.
//
// Enter it through [Write]. It holds no state.
package metrics

import (
	"fmt"
	"io"
	"maps"
	"slices"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/proto"

	"github.com/meshnode/meshnode/node"
)

// ContentType is what is written, as HTTP names it.
const ContentType = string(expfmt.FmtText)

// Snapshot is what is written of a node.
type Snapshot struct {
	Status node.Status
	Peers  []node.Peer // as the node sees them
	Short  *node.Short // null when the node does not say
}

// Write writes all metrics of a node.
func Write(w io.Writer, s Snapshot) error {
	for _, f := range s.families() {
		if len(f.Metric) == 0 {
			continue
		}
		if _, err := expfmt.MetricFamilyToText(w, f); err != nil {
			return fmt.Errorf("writing metrics: %w", err)
		}
	}
	return nil
}

func (s Snapshot) families() []*dto.MetricFamily {
	st := s.Status
	members := map[string]int64{}
	for _, p := range s.Peers {
		members[string(p.State)]++
	}
	full := 0.0
	if st.Full != "" {
		full = 1
	}
	out := []*dto.MetricFamily{
		gauge("meshnode_info", "What this node is; always 1.", one(1,
			"id", st.ID.String(), "name", st.Name, "mesh", st.Mesh, "region", st.Region, "version", st.Version)),
		gauge("meshnode_members", "Members of this node's region as it sees them, itself included.", each("state", members)...),
		gauge("meshnode_task_slots", "Tasks that this node runs at once.", one(float64(st.Slots))),
		gauge("meshnode_tasks_running", "Tasks that run on this node.", one(float64(st.Running))),
		gauge("meshnode_tasks_queued", "Tasks that wait on this node.", one(float64(st.Queued))),
		gauge("meshnode_store_blocks", "Blocks that this node stores.", one(float64(st.Blocks))),
		gauge("meshnode_store_bytes", "Bytes of the blocks that this node stores.", one(float64(st.Bytes))),
		gauge("meshnode_disk_full", "1 while the node's disk takes nothing more.", one(full)),
		gauge("meshnode_health_score", "How late this node is with its answers: 0 is well, 7 worst.", one(float64(st.Health))),
		gauge("meshnode_clock_offset_seconds", "By how much the time that the mesh agrees on is ahead of this node's clock.", one(st.ClockOffset)),
		gauge("process_resident_memory_bytes", "Resident memory of the node's process.", one(float64(st.RSSBytes))),
		counter("meshnode_messages_sent_total", "Messages and calls to other members.", each("kind", st.Sent)...),
		counter("meshnode_messages_received_total", "Messages and calls of other members.", each("kind", st.Received)...),
		counter("meshnode_refused_total", "What other members sent and was not taken.", each("cause", st.Refused)...),
		counter("meshnode_stream_bytes_total", "Bytes of all streams, by protocol.", streams(st.Traffic)...),
	}
	for _, p := range s.Peers {
		if p.Self {
			out = append(out, gauge("meshnode_disk_free_bytes", "Bytes that this node's store could still take.", one(float64(p.FreeDisk))))
		}
	}
	if s.Short != nil {
		out = append(out, gauge("meshnode_too_few_copies", "Files, folders and results on any node of the region that have fewer copies than they are to have.",
			one(float64(s.Short.Roots), "what", "files"), one(float64(s.Short.Results), "what", "results")))
	}
	return out
}

// sample is a value and its labels.
type sample struct {
	value  float64
	labels []*dto.LabelPair
}

// one is a value with labels, as names and texts in turn.
func one(value float64, labels ...string) sample {
	s := sample{value: value}
	for pair := range slices.Chunk(labels, 2) {
		s.labels = append(s.labels, &dto.LabelPair{Name: proto.String(pair[0]), Value: proto.String(pair[1])})
	}
	return s
}

// each are the values of a map, with its keys under a label.
func each(label string, values map[string]int64) []sample {
	var out []sample
	for _, k := range slices.Sorted(maps.Keys(values)) {
		out = append(out, one(float64(values[k]), label, k))
	}
	return out
}

func streams(all map[string]node.Traffic) []sample {
	var out []sample
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out,
			one(float64(all[name].ReceivedBytes), "protocol", name, "direction", "received"),
			one(float64(all[name].SentBytes), "protocol", name, "direction", "sent"))
	}
	return out
}

func gauge(name, help string, samples ...sample) *dto.MetricFamily {
	f := &dto.MetricFamily{Name: proto.String(name), Help: proto.String(help), Type: dto.MetricType_GAUGE.Enum()}
	for _, s := range samples {
		f.Metric = append(f.Metric, &dto.Metric{Label: s.labels, Gauge: &dto.Gauge{Value: proto.Float64(s.value)}})
	}
	return f
}

func counter(name, help string, samples ...sample) *dto.MetricFamily {
	f := &dto.MetricFamily{Name: proto.String(name), Help: proto.String(help), Type: dto.MetricType_COUNTER.Enum()}
	for _, s := range samples {
		f.Metric = append(f.Metric, &dto.Metric{Label: s.labels, Counter: &dto.Counter{Value: proto.Float64(s.value)}})
	}
	return f
}
