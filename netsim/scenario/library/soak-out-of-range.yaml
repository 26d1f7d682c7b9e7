name: soak-out-of-range
about: The canary soaks out of range and loses power there; it is then in range for only a minute, which is enough because it has saved its soak time.
duration: 14m
fleet: [{name: drone, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story: [{after: joined, ship: {version: "1.1", first: drone-6, soak: 4m, wave_soak: 5s, final_soak: 5s, waves: [100%], on_silence: hold}}]
faults:
  - {when: canary 1.1 + 30s, for: 5m, partition: {groups: [drone-6]}}
  - {when: canary 1.1 + 5m, pick: drone-6, power_cut: {restart: 40s}}
  - {when: canary 1.1 + 7m, pick: drone-6, switch_off: {silent: true}}
expect: {active: "1.1", left_behind: 1}
