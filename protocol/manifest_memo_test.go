package protocol

import "testing"

// With another version than 0.6.0 has written, a job would miss the stored results.
func TestJobThatReusesResultsKeepsItsReleasedVersion(t *testing.T) {
	key, _ := testKey(t, 1)
	for name, c := range map[string]struct {
		change func(*Manifest)
		want   uint
	}{
		"plain":         {func(*Manifest) {}, ManifestSHA},
		"a GPU":         {func(m *Manifest) { m.Require.MilliGPUs = 1000 }, 6},
		"several tries": {func(m *Manifest) { m.Policy.Tries = 3 }, 6},
		"packages":      {func(m *Manifest) { m.Content = []CID{link("packages")} }, 6},
		"no reuse":      {func(m *Manifest) { m.Policy = Policy{Tries: 3} }, ManifestSHA},
	} {
		m := testManifest()
		m.Version = ManifestSHA
		m.Policy.Memo = true
		c.change(&m)
		doc, err := SignManifest(m, key)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := OpenManifest(doc); err != nil || got.Version != c.want {
			t.Errorf("%s: got %+v, %v; want version %d", name, got, err, c.want)
		}
	}
}
