package gearmesh

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	// prefixBytes is the size of the header of a gRPC message: a flag for compression, and the length.
	prefixBytes = 5
	// receivedBytesMax protects against a peer that is no node. Nodes send at most 4 MiB.
	receivedBytesMax = 64 << 20
	// frameBytes is the size up to which jobs or outcomes share a frame.
	frameBytes = 1 << 20
	// timeoutMax is the longest time limit that is sent to the node. The header grpc-timeout has at most eight digits.
	timeoutMax = 24 * time.Hour
)

// stream is one gRPC call on net/http's HTTP/2. Unlike grpc-go, net/http allows pings more often than every 10 s, shows when a
// message has been written, and reports the free streams of a connection.
//
// One goroutine may send while another receives. The caller must call close.
type stream struct {
	conn  *conn
	token string
	// ctx ends with the stream.
	ctx   context.Context
	abort context.CancelCauseFunc

	requests *io.PipeWriter
	sending  []byte

	// answered is closed when response or failure is set.
	answered  chan struct{}
	response  *http.Response
	failure   error
	receiving []byte
}

// open begins a call on a connection with a reservation. With a nil request, the caller sends the messages.
func (c *conn) open(ctx context.Context, secure bool, method, token string, request proto.Message) (*stream, *Error) {
	s := &stream{conn: c, token: token, answered: make(chan struct{})}
	var body io.ReadCloser
	if request == nil {
		body, s.requests = io.Pipe()
	} else if message, err := appendMessage(nil, request); err == nil {
		body = io.NopCloser(bytes.NewReader(message))
	} else {
		c.Release()
		return nil, newError(ErrInvalidField, "the request cannot be encoded: %w", err)
	}
	s.ctx, s.abort = context.WithCancelCause(ctx)
	header := http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "User-Agent": {sdkName + "/" + Version}}
	if token != "" {
		header.Set("Authorization", "Bearer "+token)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= timeoutMax {
		header.Set("Grpc-Timeout", fmt.Sprintf("%dm", max(0, time.Until(deadline).Milliseconds())+1))
	}
	target := &url.URL{Scheme: "http", Host: c.node.address, Path: "/gearmesh.v1." + method}
	if secure {
		target.Scheme = "https"
	}
	// net/http does not observe the context while it waits for the request body, or for room to send it.
	context.AfterFunc(s.ctx, func() {
		body.Close()
		if <-s.answered; s.response != nil {
			s.response.Body.Close()
		}
	})
	go func() {
		defer close(s.answered)
		post := &http.Request{Method: http.MethodPost, URL: target, Header: header, Body: body}
		s.response, s.failure = c.RoundTrip(post.WithContext(s.ctx))
	}()
	return s, nil
}

func (s *stream) close() { s.abort(nil) }

func appendMessage(buffer []byte, message proto.Message) ([]byte, error) {
	start := len(buffer)
	buffer, err := proto.MarshalOptions{}.MarshalAppend(append(buffer, make([]byte, prefixBytes)...), message)
	if err == nil {
		binary.BigEndian.PutUint32(buffer[start+1:], uint32(len(buffer)-start-prefixBytes))
	}
	return buffer, err
}

// readMessage reads one message into the buffer, which it may replace. It returns io.EOF only between two messages.
func readMessage(from io.Reader, buffer []byte) ([]byte, error) {
	buffer = slices.Grow(buffer[:0], prefixBytes)[:prefixBytes]
	if _, err := io.ReadFull(from, buffer); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(buffer[1:])
	if buffer[0] != 0 || size > receivedBytesMax {
		return nil, errors.New("the answer is not an uncompressed gRPC message")
	}
	buffer = slices.Grow(buffer[:0], int(size))[:size]
	_, err := io.ReadFull(from, buffer)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return buffer, err
}

// stage encodes the message for the next flush. The message may change afterwards.
func (s *stream) stage(message proto.Message) {
	var err error
	if s.sending, err = appendMessage(s.sending[:0], message); err != nil {
		s.sending = nil
		s.abort(newError(ErrInvalidField, "the request cannot be encoded: %w", err))
	}
}

// flush writes the staged message to the socket. If it returns false, receive returns the reason.
func (s *stream) flush() bool {
	s.conn.monitor.wake(s.token, len(s.sending))
	if _, err := s.requests.Write(s.sending); err != nil {
		return false
	}
	// net/http reads again only after it has written the previous bytes.
	_, err := s.requests.Write(nil)
	return err == nil && s.sending != nil
}

func (s *stream) send(message proto.Message) bool {
	s.stage(message)
	return s.flush()
}

func (s *stream) closeSend() { s.requests.Close() }

// receive reads the next message. At the end of the stream it returns false, and an error unless the status is OK.
func (s *stream) receive(message proto.Message) (bool, *Error) {
	<-s.answered
	err := s.failure
	if err == nil {
		header := s.response.Header
		if header.Get("Grpc-Status") != "" {
			return false, trailerError(header)
		}
		if s.response.StatusCode != http.StatusOK || !strings.HasPrefix(header.Get("Content-Type"), "application/grpc") {
			return false, s.httpError()
		}
		s.receiving, err = readMessage(s.response.Body, s.receiving)
		if err == io.EOF {
			return false, trailerError(s.response.Trailer)
		}
	}
	if err == nil {
		if err = proto.Unmarshal(s.receiving, message); err == nil {
			return true, nil
		}
	}
	if reason, ok := context.Cause(s.ctx).(*Error); ok {
		return false, reason
	}
	return false, connectionLost("the connection to %s was lost: %v", s.conn.node.address, err)
}

// next reads a message that the node must still send.
func (s *stream) next(message proto.Message) *Error {
	ok, err := s.receive(message)
	if !ok && err == nil {
		return connectionLost("%s has ended the stream", s.conn.node.address)
	}
	return err
}

// receiveOnly reads the only response of a call, and closes the stream.
func (s *stream) receiveOnly(response proto.Message) *Error {
	defer s.close()
	if err := s.next(response); err != nil {
		return err
	}
	_, err := s.receive(response.ProtoReflect().New().Interface())
	return err
}

// httpError describes an answer that does not come from a gRPC server. It follows gRPC's "HTTP to gRPC Status Code Mapping",
// whose other codes (INTERNAL, UNAVAILABLE and UNKNOWN) all mean a lost connection here.
func (s *stream) httpError() *Error {
	message := fmt.Sprintf("%s has answered with the HTTP status %s instead of gRPC", s.conn.node.address, s.response.Status)
	switch s.response.StatusCode {
	case http.StatusUnauthorized:
		return statusError(&pb.Status{Code: codeUnauthenticated, Message: message})
	case http.StatusForbidden:
		return statusError(&pb.Status{Code: codePermissionDenied, Message: message})
	case http.StatusNotFound:
		return statusError(&pb.Status{Code: codeUnimplemented, Message: message})
	case http.StatusRequestEntityTooLarge:
		return newError(ErrPayloadTooLarge, "%s: a proxy must not limit the size of requests", message).withOutcome(true)
	default:
		return connectionLost("%s", message)
	}
}

// trailerError returns the status of a call, or nil if it is OK.
func trailerError(trailer http.Header) *Error {
	code, err := strconv.ParseInt(trailer.Get("Grpc-Status"), 10, 32)
	if err != nil {
		return connectionLost("the stream has ended without a status")
	}
	if code == 0 {
		return nil
	}
	status := new(pb.Status)
	details, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(trailer.Get("Grpc-Status-Details-Bin"), "="))
	if err != nil || proto.Unmarshal(details, status) != nil || status.Code == 0 {
		status = &pb.Status{Code: int32(code), Message: trailer.Get("Grpc-Message")}
		if message, err := url.PathUnescape(status.Message); err == nil {
			status.Message = message
		}
	}
	return statusError(status)
}
