package http1

import (
	"bufio"
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// fields are the headers that decide where a message and its connection end.
type fields struct {
	length           int64 // untilClose if no header states it
	close, keepAlive bool
	upgrade, expect  bool
}

// readFields reads the rest of a head, and sets m.KeepAlive.
func (m *Message) readFields(r *bufio.Reader, version []byte) (fields, error) {
	f := fields{length: untilClose}
	isOld := string(version) == "HTTP/1.0"
	if !isOld && string(version) != "HTTP/1.1" {
		return f, malformed("the version must be HTTP/1.0 or HTTP/1.1")
	}
	for {
		line, err := m.readLine(r)
		if err != nil {
			return f, err
		}
		if len(line) == 0 {
			break
		}
		name, value, found := bytes.Cut(line, []byte(":"))
		if !found || !isToken(name) {
			return f, malformed("invalid header")
		}
		if err := f.add(name, value); err != nil {
			return f, err
		}
	}
	if isOld && f.length == chunked {
		return f, malformed("HTTP/1.0 has no chunks")
	}
	m.KeepAlive = !f.close && (!isOld || f.keepAlive)
	return f, nil
}

func (f *fields) add(name, value []byte) error {
	switch {
	case is(name, "content-length"):
		length, err := strconv.ParseUint(string(trim(value)), 10, 63)
		conflicts := f.length != untilClose && f.length != int64(length)
		if err != nil || conflicts {
			return malformed("invalid or conflicting Content-Length")
		}
		f.length = int64(length)
	case is(name, "transfer-encoding"):
		if !is(trim(value), "chunked") || f.length != untilClose {
			return malformed("unsupported or conflicting Transfer-Encoding")
		}
		f.length = chunked
	case is(name, "connection"):
		for more := true; more; {
			var option []byte
			option, value, more = bytes.Cut(value, []byte(","))
			f.addOption(trim(option))
		}
	case is(name, "upgrade"):
		f.upgrade = true
	case is(name, "expect"):
		f.expect = true
	}
	return nil
}

func (f *fields) addOption(option []byte) {
	switch {
	case is(option, "close"):
		f.close = true
	case is(option, "keep-alive"):
		f.keepAlive = true
	}
}

// is compares text with a word of ASCII, in any case. Equal lengths exclude Unicode's other spellings.
func is(text []byte, word string) bool {
	return len(text) == len(word) && bytes.EqualFold(text, []byte(word))
}

func trim(value []byte) []byte { return bytes.Trim(value, " \t") }

// inToken marks the bytes that the name of a method or a header may have.
var inToken = func() (set [256]bool) {
	for c := '!'; c <= '~'; c++ {
		set[c] = !strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c)
	}
	return set
}()

func isToken(text []byte) bool {
	for _, c := range text {
		if !inToken[c] {
			return false
		}
	}
	return len(text) > 0
}

// Cookie returns the value of a request's first cookie with the given name, or "".
func (m *Message) Cookie(name string) string {
	head, _, _ := bytes.Cut(m.Bytes, []byte("\r\n\r\n"))
	for line := range bytes.SplitSeq(head, []byte("\r\n")) {
		field, pairs, _ := bytes.Cut(line, []byte(":"))
		if !is(field, "cookie") {
			continue
		}
		for pair := range bytes.SplitSeq(pairs, []byte(";")) {
			if key, value, _ := bytes.Cut(trim(pair), []byte("=")); string(key) == name {
				return string(value)
			}
		}
	}
	return ""
}

// AddField adds a header after the others of a message that has been read.
func (m *Message) AddField(name, value string) {
	end := bytes.Index(m.Bytes, []byte("\r\n\r\n"))
	m.Bytes = slices.Insert(m.Bytes, end, []byte("\r\n"+name+": "+value)...)
}
