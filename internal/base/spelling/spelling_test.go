package spelling

import "testing"

func TestNearest(t *testing.T) {
	known := []string{"name", "listen", "label", "task-memory", "store-quota", "slots"}
	for word, want := range map[string]string{
		"labels": "label", "memory": "task-memory", "task_memory": "task-memory",
		"Lsiten": "listen", "nmae": "name", "slot": "slots", "quota": "store-quota", "": "name",
	} {
		if got := Nearest(word, known); got != want {
			t.Errorf("%q is most like %q, not %q", word, got, want)
		}
	}
	if got := Nearest("x", nil); got != "" {
		t.Errorf("of no words, %q is the nearest", got)
	}
}
