package console

// russianLimits holds the texts about the limits of one user.
var russianLimits = map[string]string{
	"you have %d live pages open on this node, the limit for a user: close some of them": "На этом узле у вас открыты обновляемые " +
		"страницы (%d), это предел для одного пользователя: закройте часть из них",
	"you have %d console tasks running on this node, the limit for a user: wait until one of them finishes": "На этом узле выполняются " +
		"ваши задачи консоли (%d), это предел для одного пользователя: дождитесь завершения одной из них",
	"you have %d uploads running on this node, the limit for a user: wait until one of them finishes": "На этом узле выполняются " +
		"ваши загрузки (%d), это предел для одного пользователя: дождитесь завершения одной из них",
}
