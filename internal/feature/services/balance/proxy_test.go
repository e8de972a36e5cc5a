package balance

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestSilentClientsAreDisconnected(t *testing.T) {
	const long = 3 * clientIdleTime
	answer := func(_ int, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/long" {
			time.Sleep(long)
		}
	}
	for name, c := range map[string]struct {
		sent    string
		answers int
		closed  time.Duration
	}{
		"no request":          {"", 0, clientIdleTime},
		"half a head":         {"GET / HTTP/1.1\r\nHo", 0, headTime},
		"half a short body":   {"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nx", 0, headTime},
		"after an answer":     {"GET / HTTP/1.1\r\nHost: a\r\n\r\n", 1, clientIdleTime},
		"after a slow answer": {"GET /long HTTP/1.1\r\nHost: a\r\n\r\n", 1, long + clientIdleTime},
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, 1, answer, func(t *testing.T, s *fakeService) {
				began := time.Now()
				conn := s.connect(c.sent)
				defer conn.Close()
				got, err := io.ReadAll(conn)
				answers := strings.Count(string(got), "200 OK")
				if err != nil || answers != c.answers || time.Since(began) != c.closed {
					t.Errorf("got %q and %v after %v, want %d answers and the end after %v", got, err, time.Since(began), c.answers, c.closed)
				}
			})
		})
	}
}
