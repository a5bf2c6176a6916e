package main

import (
	"bufio"
	"log"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// javaWorkers runs sdk/java/src/test/java/programs/Overloaded.java, and counts the jobs that it prints.
func (l *load) javaWorkers() {
	workers := exec.Command(l.Java[0], append(l.Java[1:], strconv.Itoa(l.Slots), strconv.Itoa(l.LongJobs))...)
	workers.Stderr = os.Stderr
	// The workers end when this pipe closes.
	_, err := workers.StdinPipe()
	check(err)
	output, err := workers.StdoutPipe()
	check(err)
	check(workers.Start())
	for lines := bufio.NewScanner(output); lines.Scan(); {
		switch event, name, _ := strings.Cut(lines.Text(), " "); {
		case event == "begin":
			l.begin(name)
		case event == "finish":
			l.finish([]byte(name))
		case strings.HasPrefix(name, longPrefix):
			counts.Add("aborted", 1)
		}
	}
	log.Fatal("the workers in Java have ended: ", workers.Wait())
}
