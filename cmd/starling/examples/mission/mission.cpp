// Drives missions, and holds the update lock during each. It needs no library:
//
//     g++ -std=c++17 -o run mission.cpp
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <string>

// Sends hold, renew or release, and returns the HTTP response. It is empty if the node is unreachable.
static std::string lock(const std::string &action) {
  std::string body = R"({"owner": "mission", "seconds": 60, "action": ")" + action + "\"}", response;
  std::string request = "POST /v1/gate HTTP/1.0\r\nHost: localhost\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  sockaddr_un node{AF_UNIX, {}};
  std::string(std::getenv("STARLING_SOCKET")).copy(node.sun_path, sizeof node.sun_path - 1);
  int fd = socket(AF_UNIX, SOCK_STREAM, 0);
  if (connect(fd, reinterpret_cast<sockaddr *>(&node), sizeof node) == 0 && send(fd, request.data(), request.size(), MSG_NOSIGNAL) > 0) {
    char buffer[4096];
    for (ssize_t n; (n = read(fd, buffer, sizeof buffer)) > 0;) response.append(buffer, n);
  }
  close(fd);
  return response;
}

static bool succeeded(const std::string &response) { return response.rfind("HTTP/1.0 200", 0) == 0; }

static void mission(int seconds) {
  for (bool announced = false; seconds > 0; seconds--) {
    sleep(1);  // drive
    std::string response = lock("renew");
    if (response.empty()) continue;  // the node is restarting, and a hold does not expire meanwhile
    if (!succeeded(response)) {
      std::cout << "the hold is lost: stopping" << std::endl;
      return;
    }
    if (!announced && response.find(R"("update_waiting":true)") != std::string::npos) {
      std::cout << "an update is waiting" << std::endl;
      announced = true;
    }
  }
}

int main() {
  int seconds = std::atoi(std::getenv("MISSION_SECONDS"));                             // a setting
  std::ofstream(std::string(std::getenv("STARLING_DATA")) + "/ready") << "ready\n";  // passes the probe
  for (;; sleep(10)) {                                                               // parked, so the robot may update
    if (!succeeded(lock("hold"))) continue;
    std::cout << "mission started" << std::endl;
    mission(seconds);
    lock("release");
  }
}
