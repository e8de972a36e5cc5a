package swim

import (
	"maps"
	"testing"
	"time"
)

// TestWatch plays a member's behavior, in milliseconds, and checks the steps that follow.
func TestWatch(t *testing.T) {
	ms := func(n int) time.Duration { return time.Duration(n) * time.Millisecond }
	limits := timeouts{quiet: ms(300), ack: ms(150), confirmed: ms(600), unconfirmed: ms(1800), broken: ms(5000)}
	for name, c := range map[string]struct {
		held, unmet, disconnected bool
		sends                     []int
		confirmedAt, refutedAt    int
		want                      map[int]step
	}{
		"it hangs": {held: true, confirmedAt: 500, disconnected: true,
			want: map[int]step{300: stepPing, 450: stepAccuse, 1050: stepDeclare, 1100: stepForget}},
		"only this node suspects it": {held: true, disconnected: true,
			want: map[int]step{300: stepPing, 450: stepAccuse, 2250: stepDeclare, 2300: stepForget}},
		"it answers":         {sends: []int{350}, want: map[int]step{300: stepPing, 350: stepForget}},
		"it answers late":    {sends: []int{1000}, want: map[int]step{300: stepPing, 450: stepAccuse, 1000: stepForget}},
		"it keeps sending":   {sends: []int{250, 500}, want: map[int]step{500: stepForget}},
		"it was never heard": {unmet: true, want: map[int]step{300: stepPing, 350: stepForget}},
		"only the link broke": {held: true, confirmedAt: 500, refutedAt: 700,
			want: map[int]step{300: stepPing, 450: stepAccuse, 1050: stepDeclare, 1100: stepAccuse, 1700: stepDeclare, 5300: stepDisconnect}},
	} {
		start := time.Unix(1_000_000, 0)
		w := &watch{began: start, until: start.Add(ms(600))}
		e := evidence{heard: start, reads: 1, connected: !c.disconnected}
		if c.held {
			w.holds = 1
		}
		if c.unmet {
			e = evidence{}
		}
		got := map[int]step{}
		for at := 50; at < 10_000; at += 50 {
			now := start.Add(ms(at))
			if len(c.sends) > 0 && c.sends[0] == at {
				e.heard, c.sends = now, c.sends[1:]
				e.reads++
			}
			if at == c.confirmedAt {
				w.silence.confirmed = true
			}
			if at == c.refutedAt {
				e.incarnation++
			}
			next := w.next(now, e, limits)
			if next != stepWait {
				got[at] = next
			}
			if next == stepPing {
				w.sentPing(now, e.reads)
			}
			if next == stepForget || next == stepDisconnect {
				break
			}
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: the steps are %v, want %v", name, got, c.want)
		}
	}
}

func TestLagLengthensTimeoutsForAWhile(t *testing.T) {
	var m lagMeter
	now := time.Unix(1_000_000, 0)
	for _, c := range []struct{ after, lag, slack time.Duration }{
		{0, 0, 0},
		{time.Second, 100 * time.Millisecond, time.Second},
		{lagWindow, 0, time.Second},
		{lagWindow, -time.Second, 0},
		{time.Hour, time.Hour, maxSlack},
	} {
		now = now.Add(c.after)
		if m.add(c.lag, now); m.slack() != c.slack {
			t.Errorf("after a lag of %v, the slack is %v, want %v", c.lag, m.slack(), c.slack)
		}
	}
}
