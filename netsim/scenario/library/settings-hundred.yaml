name: settings-hundred
about: One command gives a hundred drones their own IDs, a bad value stops at the canaries, and a drone that was offline gets its ID after the laptop has left.
seed: 51
duration: 45m
fleet:
  - {name: scout, count: 20, labels: {site: north}}
  - {name: drone, count: 80, labels: {site: south}}
releases:
  - {version: "1.0", size: 64KiB}
  - component: fleet-config
    version: "1"
    settings:
      - {name: MAV_SYS_ID, value: "{n}"}
      - {name: MAX_SPEED, value: "1.2"}
  - component: fleet-config
    version: "2"
    settings:
      - {name: MAV_SYS_ID, value: "{n}"}
      - {name: MAX_SPEED, value: "1.2"}
      - {name: MAX_SPEED, value: "1,5", labels: {site: north}, behaviour: unhealthy-after 15s}
story:
  - {after: joined + 1m, ship: {version: fleet-config/1, install_deadline: 1m}}
  - {after: done fleet-config/1, ship: {version: fleet-config/2, canary: 10%, soak: 1m}}
  - {after: rolled-back fleet-config/2, leave: operator}
faults:
  - {when: joined, for: 10m, pick: drone-80, switch_off: {}}
# The canaries are 10% of the 20 robots that the bad value affects.
expect: {active: fleet-config/1, reverted: fleet-config/2, reverted_ran_on: 2}
