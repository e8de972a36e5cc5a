package remote

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// maxDocument bounds an XML answer. A page of a listing has 1,000 keys, which take up to 3 KiB each.
const maxDocument = 32 << 20

// The root elements of S3's documents.
const (
	rootError    = "Error"
	rootListing  = "ListBucketResult"
	rootBegun    = "InitiateMultipartUploadResult"
	rootComplete = "CompleteMultipartUploadResult"
)

var (
	errIncomplete = cause.Mark(errors.New("the server's answer is incomplete"), errTransient)
	errForeign    = cause.WithHint(errors.New("the server's answer is not S3's"), "check the endpoint, and any proxy")
	errNoNextPage = errors.New("the server sent a part of the listing, and does not say how to continue")
	errNoEnd      = errors.New("the server does not say where the file ends, so a part could pass for all of it")
)

// checkedTransport fails an S3 request whose status reports success, but whose body does not. A server may send
// the status before it has done the work, and the S3 library reads any document as a result without elements.
type checkedTransport struct{ next http.RoundTripper }

// answerError is the reason why checkedTransport has failed a request.
type answerError struct{ reason error }

func (e *answerError) Error() string { return "the body of the response does not confirm its status" }

func (t checkedTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	r, err := t.next.RoundTrip(q)
	if err != nil || r.StatusCode >= http.StatusMultipleChoices || q.Method == http.MethodHead {
		return r, err
	}

	check := checkDocument
	if isDownload := q.Method == http.MethodGet && expectedRoot(q) == ""; isDownload {
		check = checkObjectBody
	}
	if err := check(r); err != nil {
		_ = r.Body.Close() // nothing was written
		return nil, &answerError{err}
	}
	return r, nil
}

// expectedRoot returns the root element of the answer to a request, or "" if the answer is no document.
func expectedRoot(q *http.Request) string {
	switch query := q.URL.Query(); {
	case query.Has("list-type"):
		return rootListing
	case query.Has("uploads"):
		return rootBegun
	case query.Has("uploadId") && q.Method == http.MethodPost:
		return rootComplete
	}
	return ""
}

// document has the elements that show whether an answer is a whole result.
type document struct {
	XMLName xml.Name
	Code    string    // of an error
	Error   *document // an error that has interrupted a result

	UploadID              string `xml:"UploadId"`
	IsTruncated           *bool
	NextContinuationToken string
}

// checkDocument fails unless the body is the whole result of its request. The body remains to be read.
func checkDocument(r *http.Response) error {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxDocument+1))
	if err != nil {
		return errIncomplete
	}
	if len(body) > maxDocument {
		return fmt.Errorf("the server's answer is larger than %d MiB", maxDocument>>20)
	}
	r.Body = stream.WithCloser(bytes.NewReader(body), r.Body)

	want := expectedRoot(r.Request)
	if want == "" && len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	var d document
	err = xml.Unmarshal(body, &d)
	switch root := d.XMLName.Local; {
	case root != "" && root != want && root != rootError:
		return errForeign
	case err != nil:
		return errIncomplete
	case root == rootError:
		return refusalOf(r.StatusCode, d.Code)
	case d.Error != nil:
		return refusalOf(r.StatusCode, d.Error.Code)
	case root == rootBegun && d.UploadID == "":
		return errForeign
	case root == rootListing && d.isDeadEnd(r.Request.URL.Query().Get("continuation-token")):
		return errNoNextPage
	}
	return nil
}

// isDeadEnd reports whether a page is not the last one, and yet leads to no other. The token has led to this page.
func (d *document) isDeadEnd(token string) bool {
	next := d.NextContinuationToken
	if d.IsTruncated == nil {
		return next != "" // the S3 library would stop here
	}
	return *d.IsTruncated && (next == "" || next == token)
}

// checkObjectBody fails if the body is an error, and keeps the end of the connection from passing for its end.
func checkObjectBody(r *http.Response) error {
	if endsWithConnection(r) {
		r.Body = unmarkedBody{r.Body}
	}
	return refuseErrorDocument(r)
}

// endsWithConnection reports whether a response has neither a length nor chunks.
func endsWithConnection(r *http.Response) bool {
	return r.ContentLength < 0 && !slices.Contains(r.TransferEncoding, "chunked")
}

// unmarkedBody returns errNoEnd instead of io.EOF. A Reader that knows the size stops before that.
type unmarkedBody struct{ io.ReadCloser }

func (b unmarkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF { // bodies do not wrap it
		err = errNoEnd
	}
	return n, err
}

var xmlType = regexp.MustCompile(`(?i)^(application|text)/xml`)

// refuseErrorDocument fails if a download is one of S3's errors. A stored file may have the same content, but
// it comes with a validator.
func refuseErrorDocument(r *http.Response) error {
	isStored := r.Header.Get("ETag") != "" || r.Header.Get("Last-Modified") != ""
	if isStored || !xmlType.MatchString(r.Header.Get("Content-Type")) {
		return nil
	}
	buffered := bufio.NewReaderSize(r.Body, sniffLength)
	head, err := buffered.Peek(sniffLength)
	if err != nil && err != io.EOF && !errors.Is(err, errNoEnd) {
		return errCutOff
	}
	var d document
	_ = xml.Unmarshal(head, &d) // the head may be a part of the document
	if d.XMLName.Local == rootError && d.Code != "" {
		return refusalOf(r.StatusCode, d.Code)
	}
	r.Body = stream.WithCloser(buffered, r.Body)
	return nil
}
