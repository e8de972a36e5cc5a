package eventqueue

// maxRounds bounds the chain of replies that one flush follows.
const maxRounds = 256

// Inbox holds the messages that the owner of a Queue has sent to itself, oldest first. Only the owner may use it.
type Inbox[M any] []M

// Flush handles the messages in order, and then those that handle has appended. After maxRounds such rounds it
// leaves the rest for the next call, so that an endless exchange cannot starve the owner's timers and other events.
func (in *Inbox[M]) Flush(handle func(M)) {
	for round := 0; round < maxRounds && len(*in) > 0; round++ {
		messages := *in
		*in = nil
		for _, m := range messages {
			handle(m)
		}
	}
}
