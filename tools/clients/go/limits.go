package assize

import "time"

const (
	// timeoutDefault ends a call whose context has no deadline.
	timeoutDefault = 30 * time.Second

	// A replica may stay silent for silenceFirst. That doubles with each round over all addresses, because a healthy
	// cluster can be slow.
	silenceFirst = 2 * time.Second
	silenceMax   = 32 * time.Second

	// The pause before a retry is random below a bound, which doubles with each round.
	pauseFirst = 20 * time.Millisecond
	pauseMax   = 500 * time.Millisecond

	// quietMax is how long the client trusts its estimate of the leader's clock.
	quietMax = time.Minute

	// A client at work asks for the members this often.
	membersEvery = 5 * time.Second

	// readingAgeMax is how long events share one reading of the clock. An early `since` never weakens a proof.
	readingAgeMax = time.Millisecond

	// eventLifeMax bounds the time from an event's first sending to its deadline.
	eventLifeMax = time.Hour

	// Concurrent calls share requestsMax requests. Callers beyond queuedMax wait.
	requestsMax    = 2
	batchEventsMax = 1000
	batchBytesMax  = 1 << 20
	queuedMax      = 10_000

	// A longer call goes in several requests, so that each fits into one attempt.
	orderedEventsMax = 1000

	// readsMax keeps a burst of reads from using up a replica's connections.
	readsMax = 64

	// answerBytesMax bounds the memory for one answer or one outcome.
	answerBytesMax = 256 << 20
)
