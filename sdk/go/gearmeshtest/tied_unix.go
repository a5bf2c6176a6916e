//go:build unix

package gearmeshtest

import (
	"os"
	"os/exec"
	"syscall"
)

// startTied starts a node that stops when untie is called or this process ends, for example at the time limit of go test.
// The node observes the end of the channel that Node.js uses between a parent and its child.
func startTied(command *exec.Cmd) (untie func(), err error) {
	// The lock keeps other children from inheriting the sockets.
	syscall.ForkLock.RLock()
	sockets, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(sockets[0])
		syscall.CloseOnExec(sockets[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	parent, child := os.NewFile(uintptr(sockets[0]), "parent"), os.NewFile(uintptr(sockets[1]), "child")
	defer child.Close()
	command.ExtraFiles = []*os.File{child}
	command.Env = append(command.Env, "NODE_CHANNEL_FD=3", "GEARMESH_STOP_WITH_PARENT=true")
	return func() { parent.Close() }, command.Start()
}
