package eventqueue

import "testing"

func TestEndlessExchangeContinuesInTheNextFlush(t *testing.T) {
	const width = 3
	in := Inbox[int]{0, 1, 2}
	handled := 0
	for flush := 1; flush <= 2; flush++ {
		in.Flush(func(m int) {
			if m != handled || handled == flush*width*maxRounds {
				t.Fatalf("flush %d handled message %d after %d others", flush, m, handled)
			}
			handled++
			in = append(in, m+width)
		})
		if handled != flush*width*maxRounds || len(in) != width {
			t.Fatalf("after flush %d, %d messages are handled and %d are left", flush, handled, len(in))
		}
	}
}
