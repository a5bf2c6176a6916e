//go:build !unix

package gearmeshtest

import "os/exec"

// startTied starts a node. On these systems, it outlives a test process that crashes.
func startTied(command *exec.Cmd) (untie func(), err error) { return func() {}, command.Start() }
