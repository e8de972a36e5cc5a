package slurm

import "testing"

func TestByteOrderMarkHidesNoDirective(t *testing.T) {
	for _, head := range []string{"", "# comment\n", "\n"} {
		if got, late := parse(byteOrderMark + head + "#SBATCH -a 1-2\nprint()\n"); len(got) != 1 || got[0].name != "array" || len(late) > 0 {
			t.Errorf("after %q: got %v and the late ones %q", head, got, late)
		}
	}
}
