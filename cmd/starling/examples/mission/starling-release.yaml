gate: {mode: hold}   # the robot updates only while the program does not hold the lock
grace: 30s           # time to park after the stop signal
env: {MISSION_SECONDS: 60}
probes:
  - {name: ready, file: ready, start_after: 1m}
