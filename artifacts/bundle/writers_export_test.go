package bundle

// ArmChangeTime lets tests find a file system on which builds record stamps.
var ArmChangeTime = armChangeTime
