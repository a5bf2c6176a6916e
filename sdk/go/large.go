package gearmesh

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const uploadChunkBytes = 128 << 10

// upload stores content that is too large for a message. After a failure, it begins again at the next node.
func (p *pool) upload(ctx context.Context, data []byte) (*pb.Blob, *Error) {
	ctx, extend, cancel := patience(ctx, p.timeout)
	defer cancel()
	sum := sha256.Sum256(data)
	r := route{pool: p}
	var failingSince time.Time
	for {
		response, start := new(pb.UploadPayloadResponse), time.Now()
		stream, err := r.open(ctx, "PayloadService/UploadPayload", nil)
		if err == nil {
			err = sendChunks(stream, data, response, extend)
		}
		if err == nil && !bytes.Equal(response.Blob.GetSha256(), sum[:]) {
			err = connectionLost("%s has received other bytes than were uploaded", r.node.address)
		}
		if err == nil {
			p.medium.uploaded(len(data), time.Since(start), response.GetPayloadBytesMax())
			return response.Blob, nil
		}
		if err.limit() == "blob-uploads-max" {
			r.moveOn(err)
		} else if !r.retry(ctx, err) {
			return nil, err.withOutcome(false)
		}
		// Each attempt sends some chunks before it fails, which would extend the context forever.
		if failingSince.IsZero() {
			failingSince = time.Now()
		} else if time.Since(failingSince) > p.timeout {
			return nil, timedOut(err)
		}
	}
}

func sendChunks(stream *stream, data []byte, response *pb.UploadPayloadResponse, sent func()) *Error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		size := uint64(len(data))
		for chunk := range slices.Chunk(data, uploadChunkBytes) {
			if !stream.send(&pb.UploadPayloadRequest{Size: size, Data: chunk}) {
				return
			}
			size = 0
			sent()
		}
		stream.closeSend()
	}()
	// The node may reject the upload before it has read all chunks.
	err := stream.receiveOnly(response)
	<-done
	return err
}

// download returns the content of a blob. After a failure, it continues at the next node with the next byte.
func (p *pool) download(ctx context.Context, request *pb.DownloadPayloadRequest, blob *pb.Blob) ([]byte, *Error) {
	ctx, extend, cancel := patience(ctx, p.timeout)
	defer cancel()
	request.Namespace = p.namespace
	data := make([]byte, 0, min(blob.Size, receivedBytesMax))
	r := route{pool: p}
	for uint64(len(data)) < blob.Size {
		request.Offset = uint64(len(data))
		stream, err := r.open(ctx, "PayloadService/DownloadPayload", request)
		for err == nil && uint64(len(data)) < blob.Size {
			part := new(pb.DownloadPayloadResponse)
			if err = stream.next(part); len(part.Data) > 0 {
				data = append(data, part.Data...)
				extend()
				r.progressed()
			}
		}
		if stream != nil {
			stream.close()
		}
		if err != nil && err.limit() == "slow-reader-ms" {
			r.moveOn(err)
		} else if err != nil && !r.retry(ctx, err) {
			return nil, err.withOutcome(false)
		}
	}
	if sum := sha256.Sum256(data); !bytes.Equal(sum[:], blob.Sha256) {
		return nil, newError(errDataLoss, "the downloaded content of job %s has another SHA-256 than the stored one", request.JobId)
	}
	return data, nil
}
