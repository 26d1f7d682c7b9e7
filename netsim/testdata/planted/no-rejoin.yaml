name: no-rejoin
about: A long partition, and then a long time without any fault.
duration: 16m
fleet: [{name: cart, count: 8}]
releases: [{version: "1.0", size: 256KiB}]
faults:
  - {when: joined, for: 4m, partition: {shares: [50%, 50%]}}
to_the_end: true
