name: second-genesis
about: Robots join one after the other and start their swarm; nothing goes wrong.
duration: 4m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 256KiB}]
to_the_end: true
