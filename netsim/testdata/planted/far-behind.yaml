name: far-behind
about: A base machine is out of reach for a whole rollout, and then comes back.
duration: 8m
world: {profile: local}
fleet: [{name: cart, count: 6}]
base: {count: 1}
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, soak: 5s, wave_soak: 1s, waves: [50%, 100%]}}
faults:
  - {when: joined, for: 4m, partition: {groups: [base]}}
to_the_end: true
