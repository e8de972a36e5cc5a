// Package command runs native commands and scripts in the children of a subprocess.Pool.
//
// There are two kinds of task. A [Single] is one command with the streams of its run. A [Batch] reads
// shellcmd commands from its input and writes a report on each. Both embed a [Setup], which describes
// what a command finds around it: files, devices, a sandbox, and the checkpoint of a [Script].
//
// A command runs under `sh -c` in a private directory whose contents are removed afterward. It has the
// rights of the node's user unless it has a sandbox. A command of a batch that only starts a program
// may run without the shell. With an [Image], each command has a new copy of that as its root
// directory, and always runs in a sandbox.Box, although its policy may confine nothing. All processes that a command has started are killed when it ends.
//
// In the child, every command passes through the same steps, and each step reads the Setup:
// prepareCommand fills its directory, commandEnv builds its environment, startCommand connects its
// streams, launch confines it, finish enforces its limits, and releaseTaskDir cleans up.
//
// While a command with Setup.Access runs, an attach.Server starts sessions beside it.
//
// Concurrency: programs are immutable values. A child runs one command at a time.
package command
