class OrderMailer < ActionMailer::Base
  def confirm(order) = mail(to: "ada@example.com", from: "shop@example.com", subject: "Order #{order.id}", body: "Thanks")
end
