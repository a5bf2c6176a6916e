# What the jobs and their test know about each other, in files of the folder STATE.
module Journal
  def self.note(line) = File.write("#{ENV.fetch("STATE")}/journal", "#{line}\n", mode: "a")

  # Waits until the test opens the gate.
  def self.wait(gate = "gate")
    sleep(0.02) until File.exist?("#{ENV.fetch("STATE")}/#{gate}")
  end
end
