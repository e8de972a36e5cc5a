package protocol

// LabelImages is an automatic label of the nodes that can run a command in a container image. An
// earlier release would run the command outside it, so a job with an image requires the label.
const LabelImages = "meshnode/images"
