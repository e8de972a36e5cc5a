package route

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
)

// A node keeps running while its binary is upgraded, so a client may set fields that the node does
// not know. Ignoring one, such as a job's dependencies, would give a wrong result. A field that
// has its zero value asks for nothing, and is never refused.

// HeaderStrict in a request asks the node to refuse fields that it does not know. In a response, it
// says that the node does so when asked.
const HeaderStrict = "X-Meshnode-Strict"

// lenientFields lists the request fields of the two releases that predate HeaderStrict. Those
// releases never change, so a new field must not be added here.
//
// Each line names routes or fields, and then the fields of their objects. A plus marks a
// field that release cabddc15 knows, but that c9c2f13 cannot ignore without harm.
const lenientFields = `
/v1/jobs /v1/plan: name stages map reduce combine inputs files as_they_are whole csv partitions split timeout memory
/v1/jobs /v1/plan: log_limit output copies mode policy require env expire keep
/v1/jobs /v1/plan: +content +record +items +idle_timeout +secrets +after
stages: name kind inputs split record pieces sample as_they_are text csv apart tasks from beside width steps
stages: partitions by pairs packed combine text_only portable_splits +zero_terminated +skip_hidden
map reduce combine steps: kind path command errands func args +resident +platform
policy: strategy queue priority retries at_once delay_ns once keep_going memo speculate wait_for_node
policy: +tries +script +job_slots +no_backups +verify +spot_check
require reserve: cores memory labels +milli_gpus +gpu_memory +resources +nodes +network
/v1/jobs/*/retry: script files after timeout memory resume
/v1/calls: command files func name workers once process require node here inside +commands +secrets +reserve
/v1/calls: +contents
/v1/fs/lock /v1/fs/retain: op path holder epoch roots full
/v1/fs/write info: path kind cid size mode mod_time target copies by conflict_of holders copies_wanted new +base
base: cid strict keep_mode
/v1/fs/*: path to all mode mod_time info offset length put holders follow job new
put: copies force keep_link
/v1/add /v1/files/*/get /v1/jobs/*/parts: path keep
/v1/pin /v1/pins /v1/unpin /v1/find: cid copies keep
/v1/kv/*: key value old absent delete
/v1/collect /v1/scrub /v1/check: MinAge All DryRun rate
/v1/drain /v1/pause: stay now force last timeout_ns for
/v1/invite /v1/invitations/revoke /v1/members/remove: roles for nodes id compromised with_invited
/v1/peers /v1/ipfs/*: addr cid from wait
/v1/secrets/*: name value
`

// knownFields maps the routes and fields in lenientFields to their fields.
var knownFields = func() map[string][]string {
	known := map[string][]string{}
	for line := range strings.Lines(lenientFields) {
		owners, fields, _ := strings.Cut(line, ":")
		for owner := range strings.FieldsSeq(owners) {
			known[owner] = append(known[owner], strings.Fields(fields)...)
		}
	}
	return known
}()

// fieldsOf returns the known fields of a route or field, or nil if it is not listed.
func fieldsOf(owner string) []string {
	if fields, ok := knownFields[owner]; ok {
		return fields
	}
	for pattern, fields := range knownFields {
		if ok, _ := path.Match(pattern, owner); ok {
			return fields
		}
	}
	return nil
}

// ignoredField returns a field in v that a lenient node would ignore, or "". first selects the
// first of the two releases.
func ignoredField(owner string, v any, first bool) string {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			if name := ignoredField(owner, element, first); name != "" {
				return name
			}
		}
	case map[string]any:
		known := fieldsOf(owner)
		if known == nil { // the keys are data, or the node will not find the route
			return ""
		}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if !slices.Contains(known, key) && (first || !slices.Contains(known, "+"+key)) {
				return key
			}
			if name := ignoredField(key, v[key], first); name != "" {
				return key + "." + name
			}
		}
	}
	return ""
}

// setFields decodes JSON without the fields that have their zero value.
func setFields(body []byte) (v any, err error) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	err = d.Decode(&v)
	prune(v)
	return v, err
}

// prune removes the zero fields from the objects in v, and reports whether v is then zero itself.
func prune(v any) (zero bool) {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, field any) bool { return prune(field) })
		return len(v) == 0
	case []any:
		for _, element := range v {
			prune(element)
		}
		return len(v) == 0
	case json.Number:
		n, err := v.Float64()
		return err == nil && n == 0
	}
	return v == nil || v == false || v == ""
}

// IgnoredField returns a field of a request that a node of a lenient release would ignore, or "". First
// selects the first of the two releases.
func (r *Request) IgnoredField(first bool) string {
	path, _, _ := strings.Cut(r.URL, "?")
	v, _ := setFields(r.JSON) // a request without JSON has no fields
	return ignoredField(path, v, first)
}

// DecodeJSON decodes the JSON of a request into the pointer v. If the client has asked for it,
// an unknown field is ErrOldNode.
func DecodeJSON(r *http.Request, body []byte, v any) error {
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("%w: decoding the request: %w", api.ErrInput, err)
	}
	if r.Header.Get(HeaderStrict) == "" {
		return nil
	}
	set, _ := setFields(body)   // it has just been decoded
	body, _ = json.Marshal(set) // likewise
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(reflect.New(reflect.TypeOf(v).Elem()).Interface()); err != nil {
		return fmt.Errorf("%w, and would ignore a part of the request: %w", ErrOldNode, err)
	}
	return nil
}
