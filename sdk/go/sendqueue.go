package gearmesh

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// overheadBytes is the estimated size of a part of a frame without its content.
const overheadBytes = 64

// sendQueue collects what a worker has to send. The mutex of the worker guards it.
type sendQueue struct {
	acks []uint64
	// unstarted lists the jobs that wait for their acknowledgement to be written, oldest first.
	unstarted []*Assignment
	progress  map[uint64]*pb.Progress
	data      []*pb.LeaseData
	// Handlers wait for room while data has more than dataBytesMax.
	dataBytes, dataBytesMax int
	room                    chan struct{}
	logs                    []*jobLog
	outcomes                []*pb.JobOutcome
	functions, goodbye      bool
	// assigned counts the jobs that have used credit of this stream, and granted is the latest total that was sent.
	assigned, granted uint64
	// stuck is the number of stuck slots that this stream has reported last.
	stuck int
}

// restart removes what the hello of a new stream creates again.
func (o *sendQueue) restart() {
	o.acks, o.outcomes, o.assigned, o.granted, o.stuck = nil, nil, 0, 0, 0
}

// forget removes the messages of a job whose lease is lost.
func (o *sendQueue) forget(token uint64) {
	delete(o.progress, token)
	o.logs = slices.DeleteFunc(o.logs, func(log *jobLog) bool { return log.token == token })
	o.data = slices.DeleteFunc(o.data, func(data *pb.LeaseData) bool {
		if data.LeaseToken == token {
			o.removed(data)
		}
		return data.LeaseToken == token
	})
}

func dataSize(data *pb.LeaseData) int { return len(data.Chunks[0]) + overheadBytes }

func (o *sendQueue) removed(data *pb.LeaseData) {
	if o.dataBytes -= dataSize(data); o.room != nil && o.dataBytes <= o.dataBytesMax {
		close(o.room)
		o.room = nil
	}
}

// credit returns the total for this stream: the jobs that it has brought, and the free slots. It needs the mutex.
func (w *Worker) credit() uint64 {
	if w.phase != phaseRunning {
		return 0
	}
	if w.batcher != nil {
		return uint64(max(0, int64(w.sendQueue.assigned)+int64(w.batcher.room())))
	}
	return uint64(max(0, int64(w.sendQueue.assigned)+int64(w.config.Concurrency-len(w.running))))
}

// hasNews needs the mutex.
func (w *Worker) hasNews() bool {
	o := &w.sendQueue
	return len(o.acks)+len(o.progress)+len(o.data)+len(o.logs)+len(o.outcomes) > 0 || o.functions || o.goodbye ||
		w.credit() > o.granted || w.stuck != o.stuck
}

// nextFrame removes all acknowledgements from the send queue, and as much else as fits into a frame. It needs the mutex.
//
// An outcome follows the data and the log of its job, and the credit for a slot follows the outcome that has freed it.
func (w *Worker) nextFrame() *pb.WorkFrame {
	o := &w.sendQueue
	frame := &pb.WorkFrame{Acks: o.acks}
	o.acks = nil
	if o.functions {
		frame.FunctionsChanged, o.functions = &pb.FunctionsChanged{Functions: w.offers()}, false
	}
	if w.stuck != o.stuck {
		frame.StuckSlots, o.stuck = proto.Uint32(uint32(w.stuck)), w.stuck
	}
	left := frameBytes
	// The first part always fits.
	fits := func(bytes int) bool {
		if bytes > left && left < frameBytes {
			return false
		}
		left -= bytes
		return true
	}
	for token, progress := range o.progress {
		if !fits(len(progress.Message) + overheadBytes) {
			return frame
		}
		frame.Progress = append(frame.Progress, &pb.LeaseProgress{LeaseToken: token, Progress: progress})
		delete(o.progress, token)
	}
	for ; len(o.data) > 0; o.data = o.data[1:] {
		if !fits(dataSize(o.data[0])) {
			return frame
		}
		frame.Data = append(frame.Data, o.data[0])
		o.removed(o.data[0])
	}
	for ; len(o.logs) > 0; o.logs = o.logs[1:] {
		if !fits(o.logs[0].unsent() + overheadBytes) {
			return frame
		}
		frame.Logs = append(frame.Logs, w.takeLog(o.logs[0]))
	}
	o.data, o.logs = nil, nil
	for i, outcome := range o.outcomes {
		err, names := outcome.Error, 0
		for _, name := range outcome.Suspension.GetSteps() {
			names += len(name) + 3
		}
		if !fits(len(outcome.Result) + len(err.GetMessage()) + len(err.GetStack()) + len(err.GetDetails()) + names + overheadBytes) {
			frame.Outcomes, o.outcomes = o.outcomes[:i:i], o.outcomes[i:]
			return frame
		}
	}
	frame.Outcomes, o.outcomes = o.outcomes, nil
	if credit := w.credit(); credit > o.granted {
		frame.Credit, o.granted = credit, credit
	}
	if o.goodbye {
		frame.Goodbye, o.goodbye = &pb.Goodbye{Reason: "the worker stops"}, false
	}
	return frame
}
